package raftlog_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/raftlog"
)

func TestCatchUpPacer_AwaitsProgressThatShrinksTheLag(t *testing.T) {
	t.Parallel()
	var pacer raftlog.CatchUpPacer
	for _, step := range []struct {
		name                 string
		seconds              time.Duration
		index, applied, want uint64
	}{
		{"the first window", 0, 1000, 100, 100},
		{"slower than the log", 1, 1010, 105, 115},
		{"after a hold that timed out", 2, 1020, 110, 130},
		{"an earlier window of another group", 2, 1015, 111, 130},
		{"one long entry", 3, 1021, 130, 132},
		{"faster than the log", 4, 1031, 500, 147},
		{"earlier speed is no credit", 5, 1041, 500, 515},
		{"stalled", 6, 1051, 500, 500},
		{"still stalled", 7, 1061, 500, 500},
		{"after a snapshot", 8, 1071, 1065, 1065},
		{"nearly caught up", 9, 1091, 1070, 1091},
	} {
		if got := pacer.IndexToAwait(step.index, step.applied, step.seconds*time.Second); got != step.want {
			t.Errorf("%s: got %d, want %d", step.name, got, step.want)
		}
	}
}
