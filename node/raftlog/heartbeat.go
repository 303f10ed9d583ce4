package raftlog

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

const (
	// heartbeatInterval is how often the leader sends its time and commit index to every node.
	heartbeatInterval = 100 * time.Millisecond
	heartbeatTimeout  = 2 * time.Second
	// slewInterval is how often leader time is slewed toward the voters' wall clocks.
	slewInterval = 10 * time.Second
)

// heartbeatSender sends the leader's heartbeats. The replies confirm its leadership and report the nodes' clocks.
type heartbeatSender struct {
	log *Log

	mu        sync.Mutex
	inFlight  map[string]bool // nodes with a pending heartbeat
	confirmed leadershipConfirmation
	offsets   map[string]int64       // wall clock minus leader time in µs, by voter
	clocks    map[string]remoteClock // from the last reply

	skewed map[string]bool // voters already warned about; used only by run's goroutine
}

// leadershipConfirmation records a time at which this node was known to be the leader, the commit index at that time,
// and the other nodes' clock readings taken before that time.
type leadershipConfirmation struct {
	at     time.Duration // local monotonic clock
	commit uint64
	clocks map[string]remoteClock
	ok     bool
}

// remoteClock is a reading of another node's monotonic clock, from its reply.
type remoteClock struct {
	incarnation uint64
	us          int64
}

// heartbeatRound is one broadcast of heartbeats.
type heartbeatRound struct {
	leadershipConfirmation
	voters int
	votes  int
}

func newHeartbeatSender(l *Log) *heartbeatSender { return &heartbeatSender{log: l} }

func (b *heartbeatSender) run(ctx context.Context, epoch uint64) {
	b.mu.Lock()
	b.inFlight = map[string]bool{}
	b.offsets = map[string]int64{}
	b.clocks = map[string]remoteClock{}
	b.confirmed = leadershipConfirmation{}
	b.mu.Unlock()
	b.skewed = map[string]bool{}
	var sending sync.WaitGroup
	defer sending.Wait()
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	lastSlew := b.log.config.Clock.Monotonic()
	for {
		b.broadcast(ctx, epoch, &sending)
		if now := b.log.config.Clock.Monotonic(); now-lastSlew >= slewInterval {
			lastSlew = now
			b.slewLeaderTime(epoch)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// broadcast sends a heartbeat to every node without a pending one.
func (b *heartbeatSender) broadcast(ctx context.Context, epoch uint64, sending *sync.WaitGroup) {
	nowMS, ok := b.log.time.now(epoch)
	if !ok {
		return
	}
	members := b.log.cluster.Members()
	alive, tolerated := 1+b.log.peers.countAlive(b.log.config.Clock.Monotonic()), failuresTolerated(members)
	b.log.liveness.update(alive, tolerated)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pruneLocked(members)
	r := &heartbeatRound{leadershipConfirmation: leadershipConfirmation{
		at: b.log.config.Clock.Monotonic(), commit: b.log.cluster.CommitIndex(), clocks: maps.Clone(b.clocks), ok: true,
	}}
	for _, m := range members {
		if m.Suffrage == cluster.Voter {
			r.voters++
		}
	}
	for _, m := range members {
		switch {
		case m.ID == b.log.cluster.NodeID():
			b.countAckLocked(r, epoch, m)
		case !b.inFlight[m.ID]:
			b.inFlight[m.ID] = true
			heartbeat := &nodepb.Heartbeat{
				Epoch: epoch, TimeMs: nowMS, MembersAlive: uint32(alive), FailuresTolerated: uint32(tolerated),
			}
			if clock, known := b.confirmed.clocks[m.ID]; known {
				heartbeat.Confirmed, heartbeat.CommitIndex = true, b.confirmed.commit
				heartbeat.Incarnation, heartbeat.ClockUs = clock.incarnation, clock.us
			}
			sending.Go(func() { b.sendOne(ctx, epoch, m, r, heartbeat) })
		}
	}
}

// pruneLocked drops the state of nodes that are no longer members.
func (b *heartbeatSender) pruneLocked(members []cluster.Member) {
	gone := func(id string) bool {
		return !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.ID == id })
	}
	maps.DeleteFunc(b.offsets, func(id string, _ int64) bool { return gone(id) })
	maps.DeleteFunc(b.clocks, func(id string, _ remoteClock) bool { return gone(id) })
	b.log.peers.retain(func(id string) bool { return !gone(id) })
}

func (b *heartbeatSender) sendOne(
	ctx context.Context, epoch uint64, m cluster.Member, r *heartbeatRound, heartbeat *nodepb.Heartbeat,
) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	sentAt, _, _ := b.log.time.estimate()
	reply, err := b.callPeer(ctx, m.ID, heartbeat)
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.inFlight, m.ID)
	if err != nil {
		return
	}
	if receivedAt, _, ok := b.log.time.estimate(); ok && m.Suffrage == cluster.Voter {
		b.offsets[m.ID] = wallClockOffset(reply.WallUs, sentAt, receivedAt)
	}
	b.clocks[m.ID] = remoteClock{incarnation: reply.Incarnation, us: reply.ClockUs}
	b.log.peers.recordReply(m.ID, reply, b.log.config.Clock.Monotonic())
	if reply.Term == epoch {
		b.countAckLocked(r, epoch, m)
	}
}

func (b *heartbeatSender) callPeer(
	ctx context.Context, id string, heartbeat *nodepb.Heartbeat,
) (*nodepb.HeartbeatResponse, error) {
	payload, err := proto.Marshal(heartbeat)
	if err != nil {
		return nil, err
	}
	response, err := b.log.cluster.Call(ctx, id, methodHeartbeat, payload)
	if err != nil {
		return nil, err
	}
	reply := new(nodepb.HeartbeatResponse)
	return reply, proto.Unmarshal(response, reply)
}

// countAckLocked counts a voter's confirmation, given after the round began, that no later leader was elected.
func (b *heartbeatSender) countAckLocked(r *heartbeatRound, epoch uint64, m cluster.Member) {
	if m.Suffrage != cluster.Voter {
		return
	}
	r.votes++
	if r.votes != r.voters/2+1 {
		return
	}
	if leads, ok := b.log.cluster.LeaderEpoch(); ok && leads == epoch && (!b.confirmed.ok || r.at > b.confirmed.at) {
		b.confirmed = r.leadershipConfirmation
		b.log.freshness.recordLeaderCommitIndex(r.at, r.commit)
	}
}

// wallClockOffset returns how far a wall clock is definitely ahead of leader time (negative if behind), in µs. The
// clock was read between sentAt and receivedAt in leader time, so any value in that range counts as correct. Comparing
// with receivedAt alone would make every clock look late, more so under load, and slow time down.
func wallClockOffset(wall, sentAt, receivedAt int64) int64 {
	switch {
	case wall < sentAt:
		return wall - sentAt
	case wall > receivedAt:
		return wall - receivedAt
	}
	return 0
}

// slewLeaderTime adjusts leader time toward the median of the voters' wall clocks, including this node's.
func (b *heartbeatSender) slewLeaderTime(epoch uint64) {
	us, _, ok := b.log.time.estimate()
	if !ok {
		return
	}
	offsets := map[string]int64{b.log.cluster.NodeID(): b.log.config.Clock.Wall().UnixMicro() - us}
	b.mu.Lock()
	maps.Copy(offsets, b.offsets)
	b.mu.Unlock()
	all := slices.Sorted(maps.Values(offsets))
	median := all[(len(all)-1)/2]
	b.log.time.slew(epoch, median, slewInterval)
	b.log.metrics.clockSpread.Set((time.Duration(all[len(all)-1]-all[0]) * time.Microsecond).Seconds())
	b.warnSkewedClocks(offsets, median)
}

// warnSkewedClocks logs each voter whose wall clock is far from the median, once until it recovers.
func (b *heartbeatSender) warnSkewedClocks(offsets map[string]int64, median int64) {
	for id, offset := range offsets {
		ahead := time.Duration(offset-median) * time.Microsecond
		wrong := ahead.Abs() > maxClockSkew
		if wrong && !b.skewed[id] {
			b.log.logger.Warn("the clock of a node is wrong: check NTP there; sessions expire by the time of the other nodes",
				slog.String("member", id), slog.Duration("ahead", ahead.Round(time.Second)))
		}
		b.skewed[id] = wrong
	}
}

// handleHeartbeat handles the leader's heartbeat. Freshness is measured on this node's own clock, over a round trip:
// the heartbeat echoes a reading of that clock from before the leader was confirmed. A delayed heartbeat or a paused
// process therefore cannot make the data look fresher than it is.
func (l *Log) handleHeartbeat(heartbeat *nodepb.Heartbeat) *nodepb.HeartbeatResponse {
	l.time.observeLeaderTime(heartbeat.Epoch, heartbeat.TimeMs*1000)
	l.liveness.update(int(heartbeat.MembersAlive), int(heartbeat.FailuresTolerated))
	if heartbeat.Confirmed && heartbeat.Incarnation == l.cluster.Incarnation() {
		l.freshness.recordLeaderCommitIndex(time.Duration(heartbeat.ClockUs)*time.Microsecond, heartbeat.CommitIndex)
	}
	return &nodepb.HeartbeatResponse{
		Term: l.cluster.Term(), WallUs: l.config.Clock.Wall().UnixMicro(), AppliedIndex: l.cluster.AppliedIndex(),
		Version: l.config.Version, DiskFree: l.cluster.DiskFree(),
		Incarnation: l.cluster.Incarnation(), ClockUs: l.config.Clock.Monotonic().Microseconds(),
	}
}
