package raftlog

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

const (
	// timeQuestionTimeout bounds one question to a voter for its continuation.
	timeQuestionTimeout = 300 * time.Millisecond
	// wallPatience is how long a new leader waits for all voters when a majority has answered but none has heard a leader:
	// the median of all clocks is better than that of two.
	wallPatience = time.Second
	// wallDisagreement is reported when voters' wall clocks set the time.
	wallDisagreement = 10 * time.Second
)

// clockReport is what one voter knows of time, in µs since the Unix epoch.
type clockReport struct {
	continuation int64
	epoch        uint64 // of the leader that was heard
	heard        bool
	wall         int64
}

// agreeOnTime returns the time at which a new leader begins: the largest continuation of a majority of voters, or, when
// none of them has heard a leader since it started, the median of their wall clocks.
func (l *leader) agreeOnTime(ctx context.Context, epoch uint64) (us int64, err error) {
	asked := time.Now()
	for {
		voters, answers := l.askForTime(ctx)
		majority := len(answers) > voters/2
		patient := len(answers) < voters && !anyHeard(answers) && time.Since(asked) < wallPatience
		if majority && !patient {
			return max(l.chooseTime(answers), l.log.machine.ClockMS()*1000), nil
		}
		if current, ok := l.log.cluster.Leading(); !ok || current != epoch {
			return 0, cluster.ErrNotLeader
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func anyHeard(answers []clockReport) bool {
	return slices.ContainsFunc(answers, func(t clockReport) bool { return t.heard })
}

// chooseTime chooses the time from a majority's clock reports: the largest continuation among those of the newest
// leader that any has heard. A voter that was cut off for days has heard an older one, and its own clock's drift since.
func (l *leader) chooseTime(answers []clockReport) int64 {
	var newest clockReport
	walls := make([]int64, 0, len(answers))
	for _, a := range answers {
		later := a.epoch > newest.epoch || a.epoch == newest.epoch && a.continuation > newest.continuation
		if a.heard && (!newest.heard || later) {
			newest = a
		}
		walls = append(walls, a.wall)
	}
	if newest.heard {
		return newest.continuation
	}
	slices.Sort(walls)
	if spread := time.Duration(walls[len(walls)-1]-walls[0]) * time.Microsecond; spread > wallDisagreement {
		l.log.metrics.clockSpread.Set(spread.Seconds())
		l.log.logger.Warn(
			"the nodes' clocks disagree, and no node remembers the time of the cluster: "+
				"sessions end by the clock in the middle; "+
				"check NTP on all nodes",
			slog.Duration("spread", spread),
		)
	}
	// With two clocks the earlier one counts: a session that lives too long is the smaller harm.
	return walls[(len(walls)-1)/2]
}

// askForTime asks all voters at once, this node included.
func (l *leader) askForTime(ctx context.Context) (voters int, answers []clockReport) {
	ctx, cancel := context.WithTimeout(ctx, timeQuestionTimeout)
	defer cancel()
	got := make(chan *clockReport)
	asked := 0
	for _, m := range l.log.cluster.Members() {
		if m.Suffrage != cluster.Voter {
			continue
		}
		voters++
		if m.ID == l.log.cluster.NodeID() {
			answers = append(answers, l.log.reportClock())
			continue
		}
		asked++
		go func() { got <- l.askOneForTime(ctx, m.ID) }()
	}
	for range asked {
		if t := <-got; t != nil {
			answers = append(answers, *t)
			if len(answers) > voters/2 && anyHeard(answers) {
				cancel() // a majority with a continuation needs nobody else; the rest end at once
			}
		}
	}
	return voters, answers
}

func (l *leader) askOneForTime(ctx context.Context, id string) *clockReport {
	payload, err := l.log.cluster.Call(ctx, id, methodTime, nil)
	var reply nodepb.TimeResponse
	if err != nil || proto.Unmarshal(payload, &reply) != nil {
		return nil
	}
	return &clockReport{
		continuation: reply.LeaderTimeUs, epoch: reply.Epoch, heard: reply.HasLeaderTime, wall: reply.WallUs,
	}
}

// reportClock tells what this node knows of time.
func (l *Log) reportClock() clockReport {
	us, epoch, heard := l.time.continuation()
	return clockReport{continuation: us, epoch: epoch, heard: heard, wall: l.config.Clock.Wall().UnixMicro()}
}

func (l *Log) handleTime() *nodepb.TimeResponse {
	t := l.reportClock()
	return &nodepb.TimeResponse{HasLeaderTime: t.heard, LeaderTimeUs: t.continuation, Epoch: t.epoch, WallUs: t.wall}
}
