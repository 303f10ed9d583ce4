package raftlog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/node/raftlog"
)

func TestEntryPacer_FollowsSlowestFollowerWithinLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const commitTime = 100 * time.Microsecond
		var timePerEntry time.Duration
		pacer := raftlog.NewEntryPacer(func() time.Duration { return timePerEntry })
		for _, c := range []struct {
			timePerEntry time.Duration
			perSecond    int
		}{
			{0, 10_000},
			{time.Millisecond, 500},
			{time.Second, 100},
			{commitTime / 2, 10_000},
		} {
			timePerEntry = c.timePerEntry
			entries := 0
			for start := time.Now(); time.Since(start) < time.Second; entries++ {
				time.Sleep(max(pacer.PauseAfterEntry(), commitTime))
			}
			if entries < c.perSecond-1 || entries > c.perSecond+20 {
				t.Errorf("%+v: got %d entries", c, entries)
			}
		}
	})
}
