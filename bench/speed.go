package main

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// A sample sorts speedSampleLength numbers, which takes about 0.3 ms, or less than 1 % of speedSampleInterval.
const (
	speedSampleLength   = 4000
	speedSampleInterval = 50 * time.Millisecond
)

// speedDuring calls f, and returns how fast a processor was meanwhile, in samples per second of processor time. Other
// guests on the same physical core slow a virtual machine down without any steal time.
func speedDuring(f func() error) (speed float64, err error) {
	stop, result := make(chan struct{}), make(chan float64)
	go func() { result <- sampleSpeed(stop) }()
	err = f()
	close(stop)
	return <-result, err
}

// sampleSpeed takes at least one sample, and more until stop is closed.
func sampleSpeed(stop <-chan struct{}) float64 {
	runtime.LockOSThread() // it ends with the goroutine
	unsorted, scratch := rand.Perm(speedSampleLength), make([]int, speedSampleLength)
	var spent time.Duration
	for samples := 1; ; samples++ {
		copy(scratch, unsorted)
		before := threadTime()
		slices.Sort(scratch)
		spent += threadTime() - before
		select {
		case <-time.After(speedSampleInterval):
		case <-stop:
			return float64(samples) / spent.Seconds()
		}
	}
}

// threadTime returns the processor time of the calling thread.
func threadTime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // fails only for an unknown clock
	return time.Duration(now.Nano())
}
