//go:build !linux

package fairqueue

import "runtime"

// Pause lets the runnable goroutines go first. On Linux, it also serves network input and other threads.
func Pause() { runtime.Gosched() }
