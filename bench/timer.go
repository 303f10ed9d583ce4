package main

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// preciseTimer sleeps on a timerfd. Go's timers wake an idle process up to a millisecond late, which is more than a
// page view takes. It belongs to one goroutine.
type preciseTimer struct {
	*os.File
	fd int // File.Fd would make reads block a thread
}

func newPreciseTimer() (preciseTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return preciseTimer{}, fmt.Errorf("create timer: %w", err)
	}
	return preciseTimer{File: os.NewFile(uintptr(fd), "timer"), fd: fd}, nil
}

func (t preciseTimer) sleepUntil(due time.Time) error {
	wait := time.Until(due)
	if wait <= 0 {
		return nil
	}
	if err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(wait))}, nil); err != nil {
		return fmt.Errorf("set timer: %w", err)
	}
	var expirations [8]byte
	_, err := t.Read(expirations[:])
	return err
}
