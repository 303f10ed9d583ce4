package fairqueue

import "runtime"

// Processors returns how many goroutines can compute at once. Pools of slots are sized with it, and not with
// GOMAXPROCS, which a busy server raises above the number of CPUs.
func Processors() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }
