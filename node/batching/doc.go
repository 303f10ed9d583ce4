// Package batching groups one server's commands into batches that share a log entry and an outcome. It is independent
// of the log: the caller's deliver function sends each batch and reports its outcome.
//
// It also admits writes. Each command belongs to a Flow and has a Load, and waits in a fairqueue.Queue while the log is
// busy. A command that cannot finish in time is rejected before it enters the log.
package batching
