package raftlog

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/batching"
)

const (
	// slewInterval is how often leader time is slewed toward the voters' wall clocks.
	slewInterval = 10 * time.Second
	// maxWallError is the error of the cluster's wall time above which the leader corrects the offset at once. Slewing
	// needs half an hour for that much. Redis' absolute times and HTTP dates count in whole seconds.
	maxWallError = time.Second
)

// wallReading is a voter's wall clock, read at some leader time in the range [from, to]. All are Unix microseconds.
type wallReading struct{ wall, from, to int64 }

// lead returns how far the clock is definitely ahead of leader time plus offset (negative if behind). Any value within
// the range counts as correct. Comparing with its end alone would make every clock look late, more so under load, and
// slow time down.
func (r wallReading) lead(offset fsm.WallOffset) time.Duration {
	us := r.wall - int64(offset)*1000
	return time.Duration(us-min(max(us, r.from), r.to)) * time.Microsecond
}

// followWallClocks keeps leader time plus the replicated offset close to the voters' wall clocks. Drift is slewed away.
// A step of a majority's clocks changes the offset, so that no deadline moves.
func (l *leader) followWallClocks(ctx context.Context, epoch uint64) {
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	lastSlew := l.log.config.Clock.Monotonic()
	skewed := map[string]bool{}
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		readings, voters := l.heartbeats.wallClocks()
		offset := l.log.machine.WallOffset()
		leads := map[string]time.Duration{}
		for id, r := range readings {
			leads[id] = r.lead(offset)
		}
		sorted := slices.Sorted(maps.Values(leads))
		if step := majorityLead(sorted, voters); step.Abs() > maxWallError {
			l.commitWallOffset(ctx, epoch, offset+fsm.WallOffset(step.Milliseconds()))
			continue
		}
		if now := l.log.config.Clock.Monotonic(); now-lastSlew >= slewInterval && len(sorted) > 0 {
			lastSlew = now
			median := sorted[(len(sorted)-1)/2]
			l.log.time.slew(epoch, median.Microseconds(), slewInterval)
			l.log.metrics.clockSpread.Set((sorted[len(sorted)-1] - sorted[0]).Seconds())
			l.warnSkewedClocks(leads, median, skewed)
		}
	}
}

// majorityLead returns the greatest lead, or lag, that a majority of the voters has. sorted holds the leads of those
// that respond.
func majorityLead(sorted []time.Duration, voters int) time.Duration {
	majority := voters/2 + 1
	if len(sorted) < majority {
		return 0
	}
	if lead := sorted[len(sorted)-majority]; lead > 0 {
		return lead
	}
	return min(sorted[majority-1], 0)
}

// commitWallOffset replicates a new offset and waits until this node has applied it.
func (l *leader) commitWallOffset(ctx context.Context, epoch uint64, offset fsm.WallOffset) {
	now, ok := l.leaderTimeMS(epoch)
	if !ok {
		return
	}
	step := time.Duration(offset-l.log.machine.WallOffset()) * time.Millisecond
	entry := batching.AppendEncodedEntry(nil, l.log.machine.FormatLevel(), now, epoch, nil)
	if awaitProposal(ctx, l.log.cluster.Propose(batching.AppendEncodedWallOffset(entry, int64(offset)))) {
		l.log.logger.Warn("the clocks of most nodes have jumped: absolute times follow them, and timeouts do not move",
			slog.Duration("step", step), slog.Duration("wall_offset", time.Duration(offset)*time.Millisecond))
	}
}

// warnSkewedClocks logs each voter whose wall clock is far from the median, once until it recovers. skewed records
// these voters.
func (l *leader) warnSkewedClocks(leads map[string]time.Duration, median time.Duration, skewed map[string]bool) {
	for id, lead := range leads {
		ahead := lead - median
		wrong := ahead.Abs() > maxClockSkew
		if wrong && !skewed[id] {
			l.log.logger.Warn("the clock of a node is wrong: check NTP there; sessions expire by the time of the other nodes",
				slog.String("member", id), slog.Duration("ahead", ahead.Round(time.Second)))
		}
		skewed[id] = wrong
	}
}
