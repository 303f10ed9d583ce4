package raftlog_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/raftlog"
)

const second = int64(1_000_000) // µs

func TestLeaderTime_IgnoresWallClock(t *testing.T) {
	t.Parallel()
	clock := newFrozenClock()
	k := raftlog.NewLeaderTimeClock(clock)
	if _, ok := k.Estimate(); ok {
		t.Fatal("an estimate exists before any leader contact")
	}
	k.Observe(3, 100*second)
	clock.setWallError(time.Hour) // must not matter
	clock.advance(7 * time.Second)
	if us, ok := k.Estimate(); !ok || us != 107*second {
		t.Fatalf("continuation = %d, %v; want %d", us, ok, 107*second)
	}
}

func TestLeaderTime_IgnoresStaleTimes(t *testing.T) {
	t.Parallel()
	k := raftlog.NewLeaderTimeClock(newFrozenClock())
	k.Observe(3, 100*second)
	k.Observe(2, 500*second) // a deposed leader
	k.Observe(3, 40*second)  // delayed in transit
	if us, _ := k.Estimate(); us < 100*second-1_000 {
		t.Fatalf("continuation = %d, want at most a millisecond below %d", us, 100*second)
	}
	k.Observe(4, 90*second) // a newer leader decides, even backwards
	if us, _ := k.Estimate(); us != 90*second {
		t.Fatalf("continuation = %d, want %d", us, 90*second)
	}
}

func TestLeaderTime_LeaderNeverStartsBehindEstimate(t *testing.T) {
	t.Parallel()
	clock := newFrozenClock()
	k := raftlog.NewLeaderTimeClock(clock)
	k.Observe(3, 100*second)
	clock.advance(5 * time.Second)
	k.Lead(4, 80*second)
	if ms, ok := k.Now(4); !ok || ms != 105_000 {
		t.Fatalf("now = %d, %v; want 105000", ms, ok)
	}
	if _, ok := k.Now(3); ok {
		t.Fatal("time is kept for an epoch that is over")
	}
	k.Observe(4, 500*second) // its own heartbeat
	if ms, _ := k.Now(4); ms != 105_000 {
		t.Fatalf("now = %d after its own heartbeat, want 105000", ms)
	}
	k.Observe(5, 200*second)
	if _, ok := k.Now(4); ok {
		t.Fatal("still keeps time for an epoch after observing a newer leader")
	}
}

// If a paused process slews late, the previous slew must not have continued past its interval.
func TestSlew_StopsAfterInterval(t *testing.T) {
	t.Parallel()
	for _, offset := range []int64{3_000, -3_000} { // µs: less than one interval can correct
		clock := newFrozenClock()
		k := raftlog.NewLeaderTimeClock(clock)
		k.Lead(1, 1000*second)
		k.Slew(1, offset, 10*time.Second)
		clock.advance(time.Hour)
		if ms, _ := k.Now(1); ms != 4_600_000+offset/1000 {
			t.Errorf("%d µs off, an hour later: %d, want %d", offset, ms, 4_600_000+offset/1000)
		}
	}
}

// Only the part of an offset that the round trip cannot explain counts.
func TestWallOffset_ExcludesRoundTrip(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ wall, want int64 }{
		{1000, 0}, {1010, 0}, {1400, 0}, {999, -1}, {1401, 1}, {1000 - second, -second}, {1400 + second, second},
	} {
		if got := raftlog.WallLead(c.wall, 1000, 1400); got != c.want {
			t.Errorf("sent at 1000, received at 1400, the clock shows %d: %d ahead, want %d", c.wall, got, c.want)
		}
	}
}

func TestMajorityLead_IgnoresMinority(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		leads  []time.Duration
		voters int
		want   time.Duration
	}{
		{[]time.Duration{-9}, 1, -9},
		{[]time.Duration{9}, 3, 0},
		{[]time.Duration{0, 9}, 3, 0},
		{[]time.Duration{-9, 0}, 3, 0},
		{[]time.Duration{-9, 9}, 3, 0},
		{[]time.Duration{0, 0, 9}, 3, 0},
		{[]time.Duration{0, 7, 9}, 3, 7},
		{[]time.Duration{-9, -7, 5}, 3, -7},
		{[]time.Duration{0, 0, 9, 9}, 5, 0},
	} {
		if got := raftlog.MajorityLead(c.leads, c.voters); got != c.want {
			t.Errorf("leads %v of %d voters: %d, want %d", c.leads, c.voters, got, c.want)
		}
	}
}

func TestSlew_RateLimited(t *testing.T) {
	t.Parallel()
	for _, offset := range []int64{3600 * second, -3600 * second} {
		clock := newFrozenClock()
		k := raftlog.NewLeaderTimeClock(clock)
		k.Lead(1, 1000*second)
		k.Slew(1, offset, 100*time.Second)
		clock.advance(100 * time.Second)
		ms, _ := k.Now(1)
		drift := ms - 1_100_000
		if want := int64(50); drift != want && drift != -want { // 500 ppm of 100 s
			t.Errorf("an hour's offset moved 100 s by %d ms, want ±%d", drift, want)
		}
	}
}

func TestSlew_CorrectsSmallOffsetInOneInterval(t *testing.T) {
	t.Parallel()
	clock := newFrozenClock()
	k := raftlog.NewLeaderTimeClock(clock)
	k.Lead(1, 1000*second)
	k.Slew(1, 2_000, 10*time.Second)
	clock.advance(10 * time.Second)
	if us, _ := k.Estimate(); us != 1010*second+2_000 {
		t.Errorf("continuation = %d, want the 2 ms corrected", us)
	}
}
