// Package access decides who the caller of a request is, which session the request acts on, and what the caller may do.
// It also records the use of the keys that it accepts, and reports the reuse of superseded ones.
package access
