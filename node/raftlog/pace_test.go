package raftlog_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/raftlog"
)

// Removal pauses briefly when idle and longer under load, within a limit, and adapts to a slower disk.
func TestPacer_PausesByLoad(t *testing.T) {
	t.Parallel()
	var p raftlog.Pacer
	const alone = 4 * time.Millisecond
	for range 10 {
		if got, want := p.NextPause(alone, false), alone/2; got > want {
			t.Errorf("alone it rests for %v, want %v at most", got, want)
		}
	}
	var last time.Duration
	for _, took := range []time.Duration{alone, 2 * alone, 3 * alone, 4 * alone} {
		rest := p.NextPause(took, true)
		if rest <= last && last < raftlog.MaxPause {
			t.Errorf("an entry that took %v is followed by a rest of %v, want more than the %v before", took, rest, last)
		}
		last = rest
	}
	if first := p.NextPause(alone, true); first < 3*alone {
		t.Errorf("with others an entry of %v is followed by a rest of %v: most of the time is to be theirs", alone, first)
	}
	if got := p.NextPause(10*time.Second, true); got != raftlog.MaxPause {
		t.Errorf("after ten seconds it rests for %v, want %v", got, raftlog.MaxPause)
	}
	const slower = 2 * alone
	for range 200 {
		p.NextPause(slower, true)
	}
	if got, want := p.NextPause(slower, true), slower*7/2; got > want {
		t.Errorf("on a disk that has become slower it rests for %v, want %v at most", got, want)
	}
	if got := p.NextPause(0, false); got < 0 || got > time.Millisecond {
		t.Errorf("an entry that took no time is followed by a rest of %v", got)
	}
}

// The rate holds for any entry latency, and no entry is large.
func TestPacer_RemovesMillionSessionsPerMinute(t *testing.T) {
	t.Parallel()
	for _, took := range []time.Duration{time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond} {
		var p raftlog.Pacer
		const limit = 1024
		begin := time.Now()
		now := begin
		for left := 1_000_000; left > 0; {
			n := p.BatchSize(now)
			if n < 1 || n > limit {
				t.Fatalf("an entry removes %d sessions, want %d at most", n, limit)
			}
			left -= n
			now = now.Add(took + p.NextPause(took, true))
		}
		if all := now.Sub(begin); all > time.Minute || all < 20*time.Second {
			t.Errorf("with entries of %v all are gone after %v", took, all)
		}
	}
}
