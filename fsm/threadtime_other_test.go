//go:build !linux

package fsm_test

import "time"

var processStart = time.Now()

// threadTime falls back to wall time, because other systems do not report a thread's processor time.
func threadTime() time.Duration { return time.Since(processStart) }
