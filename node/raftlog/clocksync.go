package raftlog

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

const (
	// clockQueryTimeout limits one query of the voters' clocks.
	clockQueryTimeout = 300 * time.Millisecond
	// wallClockWait is how long a new leader waits for the remaining voters if a majority has responded but none knows the
	// leader time. The median of all wall clocks is more reliable than that of two.
	wallClockWait = time.Second
	// maxClockSkew is the difference between voters' wall clocks above which a warning is logged.
	maxClockSkew = 10 * time.Second
)

// clockReport is one voter's extrapolated leader time and wall clock, in µs since the Unix epoch.
type clockReport struct {
	leaderTime int64
	epoch      uint64 // of the leader that leaderTime came from
	synced     bool
	wall       int64
}

// syncClock returns the time at which a new leader starts the cluster clock (leader time): the highest estimate among a
// majority of voters, or the time that matches the median of their wall clocks if none has had leader contact since it
// started.
func (l *leader) syncClock(ctx context.Context, epoch uint64) (us int64, err error) {
	started := time.Now()
	for {
		voters, reports := l.queryClocks(ctx)
		majority := len(reports) > voters/2
		keepWaiting := len(reports) < voters && !anyReportHasLeaderTime(reports) && time.Since(started) < wallClockWait
		if majority && !keepWaiting {
			return max(l.chooseInitialLeaderTime(reports), l.log.machine.ClockMS()*1000), nil
		}
		if current, ok := l.log.cluster.LeaderEpoch(); !ok || current != epoch {
			return 0, cluster.ErrNotLeader
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func anyReportHasLeaderTime(reports []clockReport) bool {
	return slices.ContainsFunc(reports, func(t clockReport) bool { return t.synced })
}

// chooseInitialLeaderTime returns the highest leader time among the reports with the newest Raft term. It ignores older
// terms, because a voter that was partitioned for days has accumulated its own clock drift.
func (l *leader) chooseInitialLeaderTime(reports []clockReport) int64 {
	var newest clockReport
	walls := make([]int64, 0, len(reports))
	for _, a := range reports {
		later := cmp.Or(cmp.Compare(a.epoch, newest.epoch), cmp.Compare(a.leaderTime, newest.leaderTime)) > 0
		if a.synced && (!newest.synced || later) {
			newest = a
		}
		walls = append(walls, a.wall)
	}
	if newest.synced {
		return newest.leaderTime
	}
	slices.Sort(walls)
	if spread := time.Duration(walls[len(walls)-1]-walls[0]) * time.Microsecond; spread > maxClockSkew {
		l.log.metrics.clockSpread.Set(spread.Seconds())
		l.log.logger.Warn(
			"the nodes' clocks disagree and no node remembers the cluster's time, so sessions expire by the median clock; "+
				"check NTP on all nodes",
			slog.Duration("spread", spread),
		)
	}
	// With two clocks, use the earlier one: expiring a session late does less harm.
	return walls[(len(walls)-1)/2] - int64(l.log.machine.WallOffset())*1000
}

// queryClocks queries all voters concurrently, including this node.
func (l *leader) queryClocks(ctx context.Context) (voters int, reports []clockReport) {
	ctx, cancel := context.WithTimeout(ctx, clockQueryTimeout)
	defer cancel()
	got := make(chan *clockReport)
	pending := 0
	for _, m := range l.log.cluster.Members() {
		if m.Suffrage != cluster.Voter {
			continue
		}
		voters++
		if m.ID == l.log.cluster.NodeID() {
			reports = append(reports, l.log.reportClock())
			continue
		}
		pending++
		go func() { got <- l.queryClock(ctx, m.ID) }()
	}
	for range pending {
		if t := <-got; t != nil {
			reports = append(reports, *t)
			if len(reports) > voters/2 && anyReportHasLeaderTime(reports) {
				cancel() // a majority with a leader time is enough
			}
		}
	}
	return voters, reports
}

func (l *leader) queryClock(ctx context.Context, id string) *clockReport {
	payload, err := l.log.cluster.Call(ctx, id, methodTime, nil)
	var reply nodepb.TimeResponse
	if err != nil || proto.Unmarshal(payload, &reply) != nil {
		return nil
	}
	return &clockReport{
		leaderTime: reply.LeaderTimeUs, epoch: reply.Epoch, synced: reply.HasLeaderTime, wall: reply.WallUs,
	}
}

// reportClock returns this node's clock report.
func (l *Log) reportClock() clockReport {
	us, epoch, synced := l.time.estimate()
	return clockReport{leaderTime: us, epoch: epoch, synced: synced, wall: l.config.Clock.Wall().UnixMicro()}
}

func (l *Log) handleClockQuery() *nodepb.TimeResponse {
	t := l.reportClock()
	return &nodepb.TimeResponse{HasLeaderTime: t.synced, LeaderTimeUs: t.leaderTime, Epoch: t.epoch, WallUs: t.wall}
}
