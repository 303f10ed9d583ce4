package fairqueue

import (
	"encoding/binary"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Pause lets other work go first: the threads that wait for this CPU, the runnable goroutines, and the goroutines whose
// network input has arrived. On an idle machine it takes some microseconds (BenchmarkPause).
//
// runtime.Gosched does not suffice. Go's scheduler polls the network only when a processor has nothing else to run, and
// otherwise every 10 ms (findRunnable and sysmon in runtime/proc.go). Each message of a request would wait that long.
func Pause() {
	unix.RawSyscallNoError(unix.SYS_SCHED_YIELD, 0, 0, 0)
	if err := awaitNetworkPoll(); err != nil { // the process has no free file descriptor
		runtime.Gosched()
	}
}

// awaitNetworkPoll blocks on a file descriptor that is ready, so it returns after the scheduler's next poll.
func awaitNetworkPoll() error {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return err
	}
	event := os.NewFile(uintptr(fd), "eventfd")
	defer event.Close()
	raw, err := event.SyscallConn()
	if err != nil {
		return err
	}
	signaled := false
	// Read discards earlier notifications, so the signal must come from within its callback.
	return raw.Read(func(uintptr) (done bool) {
		if signaled {
			return true
		}
		_, err := unix.Write(fd, binary.NativeEndian.AppendUint64(nil, 1))
		signaled = err == nil
		return !signaled
	})
}
