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
	// heartbeatInterval is how often the leader tells every node its time and how far it has committed.
	heartbeatInterval = 100 * time.Millisecond
	heartbeatTimeout  = 2 * time.Second
	// steerInterval is how often leader time is pulled towards the voters' wall clocks.
	steerInterval = 10 * time.Second
)

// heartbeats sends the leader's heartbeats and learns from the replies: that it still leads, and what the nodes' clocks
// say.
type heartbeats struct {
	log *Log

	mu        sync.Mutex
	inFlight  map[string]bool // nodes that have not answered the last heartbeat
	confirmed confirmation
	offsets   map[string]int64       // how far the wall clock is ahead of leader time, µs, by voter
	clocks    map[string]remoteClock // as last heard

	wrong map[string]bool // voters of whose clocks operators were told; only run's goroutine uses it
}

// confirmation says that this node led at a moment, what was committed then, and what the other nodes' clocks had shown
// before.
type confirmation struct {
	at     time.Duration // own monotonic clock
	commit uint64
	clocks map[string]remoteClock
	ok     bool
}

// remoteClock is a node's monotonic clock as it showed in an answer.
type remoteClock struct {
	incarnation uint64
	us          int64
}

// round is one moment at which all nodes were sent a heartbeat.
type round struct {
	confirmation
	voters int
	votes  int
}

func newHeartbeats(l *Log) *heartbeats { return &heartbeats{log: l} }

func (b *heartbeats) run(ctx context.Context, epoch uint64) {
	b.mu.Lock()
	b.inFlight, b.offsets, b.clocks, b.confirmed = map[string]bool{}, map[string]int64{}, map[string]remoteClock{},
		confirmation{}
	b.mu.Unlock()
	b.wrong = map[string]bool{}
	var sending sync.WaitGroup
	defer sending.Wait()
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	steered := b.log.config.Clock.Monotonic()
	for {
		b.send(ctx, epoch, &sending)
		if now := b.log.config.Clock.Monotonic(); now-steered >= steerInterval {
			steered = now
			b.steer(epoch)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// send sends one heartbeat to every node that has answered its last one.
func (b *heartbeats) send(ctx context.Context, epoch uint64, sending *sync.WaitGroup) {
	nowMS, ok := b.log.time.now(epoch)
	if !ok {
		return
	}
	members := b.log.cluster.Members()
	alive, tolerated := 1+b.log.peers.alive(b.log.config.Clock.Monotonic()), failuresTolerated(members)
	b.log.alive.hear(alive, tolerated)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forgetLocked(members)
	r := &round{confirmation: confirmation{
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
			b.countLocked(r, epoch, m)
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

// forgetLocked drops what is remembered of nodes that are no members any more.
func (b *heartbeats) forgetLocked(members []cluster.Member) {
	gone := func(id string) bool {
		return !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.ID == id })
	}
	maps.DeleteFunc(b.offsets, func(id string, _ int64) bool { return gone(id) })
	maps.DeleteFunc(b.clocks, func(id string, _ remoteClock) bool { return gone(id) })
	b.log.peers.keep(func(id string) bool { return !gone(id) })
}

func (b *heartbeats) sendOne(
	ctx context.Context, epoch uint64, m cluster.Member, r *round, heartbeat *nodepb.Heartbeat,
) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	asked, _, _ := b.log.time.continuation()
	reply, err := b.ask(ctx, m.ID, heartbeat)
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.inFlight, m.ID)
	if err != nil {
		return
	}
	if answered, _, ok := b.log.time.continuation(); ok && m.Suffrage == cluster.Voter {
		b.offsets[m.ID] = wallOffset(reply.WallUs, asked, answered)
	}
	b.clocks[m.ID] = remoteClock{incarnation: reply.Incarnation, us: reply.ClockUs}
	b.log.peers.heard(m.ID, reply, b.log.config.Clock.Monotonic())
	if reply.Term == epoch {
		b.countLocked(r, epoch, m)
	}
}

func (b *heartbeats) ask(
	ctx context.Context, id string, heartbeat *nodepb.Heartbeat,
) (*nodepb.HeartbeatResponse, error) {
	payload, err := proto.Marshal(heartbeat)
	if err != nil {
		return nil, err
	}
	answer, err := b.log.cluster.Call(ctx, id, methodHeartbeat, payload)
	if err != nil {
		return nil, err
	}
	reply := new(nodepb.HeartbeatResponse)
	return reply, proto.Unmarshal(answer, reply)
}

// countLocked counts a voter's word, given after the round began, that no later leader was elected.
func (b *heartbeats) countLocked(r *round, epoch uint64, m cluster.Member) {
	if m.Suffrage != cluster.Voter {
		return
	}
	if r.votes++; r.votes != r.voters/2+1 {
		return
	}
	if leads, ok := b.log.cluster.Leading(); ok && leads == epoch && (!b.confirmed.ok || r.at > b.confirmed.at) {
		b.confirmed = r.confirmation
		b.log.freshness.confirm(r.at, r.commit)
	}
}

// wallOffset tells how far a wall clock is certainly ahead of leader time, or behind when negative. It was read between
// asked and answered, of leader time, in µs: what it showed may have been right at any moment between the two. Taking
// the answer's for the moment of reading would call every clock late, the more so the busier the nodes are, and slow
// time down.
func wallOffset(wall, asked, answered int64) int64 {
	switch {
	case wall < asked:
		return wall - asked
	case wall > answered:
		return wall - answered
	}
	return 0
}

// steer pulls leader time towards the median of the voters' wall clocks, this node's own included.
func (b *heartbeats) steer(epoch uint64) {
	us, _, ok := b.log.time.continuation()
	if !ok {
		return
	}
	offsets := map[string]int64{b.log.cluster.NodeID(): b.log.config.Clock.Wall().UnixMicro() - us}
	b.mu.Lock()
	maps.Copy(offsets, b.offsets)
	b.mu.Unlock()
	all := slices.Sorted(maps.Values(offsets))
	median := all[(len(all)-1)/2]
	b.log.time.steer(epoch, median, steerInterval)
	b.log.metrics.clockSpread.Set((time.Duration(all[len(all)-1]-all[0]) * time.Microsecond).Seconds())
	b.tellWrongClocks(offsets, median)
}

// tellWrongClocks warns of each voter whose wall clock is far from the median, once until it is right again.
func (b *heartbeats) tellWrongClocks(offsets map[string]int64, median int64) {
	for id, offset := range offsets {
		ahead := time.Duration(offset-median) * time.Microsecond
		wrong := ahead.Abs() > wallDisagreement
		if wrong && !b.wrong[id] {
			b.log.logger.Warn("the clock of a node is wrong: check NTP there; sessions end by the time of the other nodes",
				slog.String("member", id), slog.Duration("ahead", ahead.Round(time.Second)))
		}
		b.wrong[id] = wrong
	}
}

// handleHeartbeat takes the leader's heartbeat. How fresh it makes this node's data is measured by this node's own
// clock over a round trip: the heartbeat gives back what this clock showed before the leader was confirmed. So a
// heartbeat that was held up on its way, or by a process that stood still, makes nothing look fresher than it is.
func (l *Log) handleHeartbeat(heartbeat *nodepb.Heartbeat) *nodepb.HeartbeatResponse {
	l.time.hear(heartbeat.Epoch, heartbeat.TimeMs*1000)
	l.alive.hear(int(heartbeat.MembersAlive), int(heartbeat.FailuresTolerated))
	if heartbeat.Confirmed && heartbeat.Incarnation == l.cluster.Incarnation() {
		l.freshness.confirm(time.Duration(heartbeat.ClockUs)*time.Microsecond, heartbeat.CommitIndex)
	}
	return &nodepb.HeartbeatResponse{
		Term: l.cluster.Term(), WallUs: l.config.Clock.Wall().UnixMicro(), AppliedIndex: l.cluster.AppliedIndex(),
		Version: l.config.Version, DiskFree: l.cluster.DiskFree(),
		Incarnation: l.cluster.Incarnation(), ClockUs: l.config.Clock.Monotonic().Microseconds(),
	}
}
