//go:build !linux

package fairqueue

import "time"

// processCPUTime is known only on Linux.
func processCPUTime() (used time.Duration, known bool) { return 0, false }
