package fairqueue

import (
	"time"

	"golang.org/x/sys/unix"
)

// processCPUTime returns the user and system time of all threads.
func processCPUTime() (used time.Duration, known bool) {
	var t unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t)
	return time.Duration(t.Nano()), err == nil
}
