package main

import (
	"fmt"
	"time"

	"github.com/prometheus/procfs"
)

// stealDuring calls f, and returns the percentage of the machine's processor time that a hypervisor has withheld
// meanwhile. See proc_stat(5).
func stealDuring(f func() error) (percent float64, err error) {
	began := time.Now()
	before, err := stealSeconds()
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := stealSeconds()
	if err != nil {
		return 0, err
	}
	return 100 * (after - before) / time.Since(began).Seconds(), nil
}

// stealSeconds returns the average of all processors since the machine's start.
func stealSeconds() (float64, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, fmt.Errorf("read the steal time: %w", err)
	}
	stat, err := proc.Stat()
	if err != nil {
		return 0, fmt.Errorf("read the steal time: %w", err)
	}
	return stat.CPUTotal.Steal / float64(len(stat.CPU)), nil
}
