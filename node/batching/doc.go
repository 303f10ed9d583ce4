// Package batching groups one server's commands into batches that share a log entry and an outcome. It is independent
// of the log: the caller's deliver function sends each batch and reports its outcome.
package batching
