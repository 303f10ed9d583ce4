package fsm_test

import (
	"syscall"
	"time"
	"unsafe"
)

const clockOfThisThread = 3 // CLOCK_THREAD_CPUTIME_ID

// threadTime returns the calling thread's processor time, which does not depend on other load.
func threadTime() time.Duration {
	var spent syscall.Timespec
	_, _, failed := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockOfThisThread, uintptr(unsafe.Pointer(&spent)), 0)
	if failed != 0 {
		return 0
	}
	return time.Duration(spent.Nano())
}
