package raftlog

import (
	"context"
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
)

// heartbeatSender sends the leader's heartbeats. The replies confirm its leadership and report the nodes' clocks.
type heartbeatSender struct {
	log *Log

	mu        sync.Mutex
	inFlight  map[string]bool // nodes with a pending heartbeat
	confirmed leadershipConfirmation
	walls     map[string]wallReading // by voter
	clocks    map[string]remoteClock // from the last reply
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

func (h *heartbeatSender) run(ctx context.Context, epoch uint64) {
	h.mu.Lock()
	h.inFlight = map[string]bool{}
	h.walls = map[string]wallReading{}
	h.clocks = map[string]remoteClock{}
	h.confirmed = leadershipConfirmation{}
	h.mu.Unlock()
	var sending sync.WaitGroup
	defer sending.Wait()
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	for {
		h.broadcast(ctx, epoch, &sending)
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// broadcast sends a heartbeat to every node without a pending one.
func (h *heartbeatSender) broadcast(ctx context.Context, epoch uint64, sending *sync.WaitGroup) {
	nowMS, ok := h.log.time.now(epoch)
	if !ok {
		return
	}
	members := h.log.cluster.Members()
	alive, tolerated := 1+len(h.log.peers.alive(h.log.config.Clock.Monotonic())), failuresTolerated(members)
	h.log.liveness.update(alive, tolerated)
	fullDisks := h.log.fullDisks(members)
	h.log.recordFullDisks(fullDisks)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pruneLocked(members)
	r := &heartbeatRound{leadershipConfirmation: leadershipConfirmation{
		at: h.log.config.Clock.Monotonic(), commit: h.log.cluster.CommitIndex(), clocks: maps.Clone(h.clocks), ok: true,
	}}
	for _, m := range members {
		if m.Suffrage == cluster.Voter {
			r.voters++
		}
	}
	for _, m := range members {
		switch {
		case m.ID == h.log.cluster.NodeID():
			h.countAckLocked(r, epoch, m)
		case !h.inFlight[m.ID]:
			h.inFlight[m.ID] = true
			heartbeat := &nodepb.Heartbeat{
				Epoch: epoch, TimeMs: nowMS, MembersAlive: uint32(alive), FailuresTolerated: uint32(tolerated),
				FullDisks: fullDisks,
			}
			if clock, known := h.confirmed.clocks[m.ID]; known {
				heartbeat.Confirmed, heartbeat.CommitIndex = true, h.confirmed.commit
				heartbeat.Incarnation, heartbeat.ClockUs = clock.incarnation, clock.us
			}
			sending.Go(func() { h.sendOne(ctx, epoch, m, r, heartbeat) })
		}
	}
}

// pruneLocked drops the state of nodes that are no longer members.
func (h *heartbeatSender) pruneLocked(members []cluster.Member) {
	gone := func(id string) bool {
		return !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.ID == id })
	}
	maps.DeleteFunc(h.walls, func(id string, _ wallReading) bool { return gone(id) })
	maps.DeleteFunc(h.clocks, func(id string, _ remoteClock) bool { return gone(id) })
	h.log.peers.retain(func(id string) bool { return !gone(id) })
}

func (h *heartbeatSender) sendOne(
	ctx context.Context, epoch uint64, m cluster.Member, r *heartbeatRound, heartbeat *nodepb.Heartbeat,
) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	sentAt, _, _ := h.log.time.estimate()
	reply, err := h.callPeer(ctx, m.ID, heartbeat)
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.inFlight, m.ID)
	if err != nil {
		delete(h.walls, m.ID)
		return
	}
	if receivedAt, _, ok := h.log.time.estimate(); ok && m.Suffrage == cluster.Voter {
		h.walls[m.ID] = wallReading{wall: reply.WallUs, from: sentAt, to: receivedAt}
	}
	h.clocks[m.ID] = remoteClock{incarnation: reply.Incarnation, us: reply.ClockUs}
	h.log.peers.recordReply(m.ID, reply, h.log.config.Clock.Monotonic())
	if reply.Term == epoch {
		h.countAckLocked(r, epoch, m)
	}
}

func (h *heartbeatSender) callPeer(
	ctx context.Context, id string, heartbeat *nodepb.Heartbeat,
) (*nodepb.HeartbeatResponse, error) {
	payload, err := proto.Marshal(heartbeat)
	if err != nil {
		return nil, err
	}
	response, err := h.log.cluster.Call(ctx, id, methodHeartbeat, payload)
	if err != nil {
		return nil, err
	}
	reply := new(nodepb.HeartbeatResponse)
	return reply, proto.Unmarshal(response, reply)
}

// countAckLocked counts a voter's confirmation, given after the round began, that no later leader was elected.
func (h *heartbeatSender) countAckLocked(r *heartbeatRound, epoch uint64, m cluster.Member) {
	if m.Suffrage != cluster.Voter {
		return
	}
	r.votes++
	if r.votes != r.voters/2+1 {
		return
	}
	if leads, ok := h.log.cluster.LeaderEpoch(); ok && leads == epoch && (!h.confirmed.ok || r.at > h.confirmed.at) {
		h.confirmed = r.leadershipConfirmation
		h.log.staleness.recordLeaderCommitIndex(r.at, r.commit)
	}
}

// wallClocks returns the latest reading of each voter that responds, including this node, and the number of voters.
func (h *heartbeatSender) wallClocks() (readings map[string]wallReading, voters int) {
	before, _, _ := h.log.time.estimate()
	wall := h.log.config.Clock.Wall().UnixMicro()
	after, _, _ := h.log.time.estimate()
	h.mu.Lock()
	defer h.mu.Unlock()
	readings = maps.Clone(h.walls)
	for _, m := range h.log.cluster.Members() {
		if m.Suffrage == cluster.Voter {
			voters++
		}
	}
	if readings != nil {
		readings[h.log.cluster.NodeID()] = wallReading{wall: wall, from: before, to: after}
	}
	return readings, voters
}

// handleHeartbeat handles the leader's heartbeat. Staleness is measured on this node's own clock, over a round trip:
// the heartbeat echoes a reading of that clock from before the leader was confirmed. A delayed heartbeat or a paused
// process therefore cannot make the data look fresher than it is.
func (l *Log) handleHeartbeat(heartbeat *nodepb.Heartbeat) *nodepb.HeartbeatResponse {
	l.time.observeLeaderTime(heartbeat.Epoch, heartbeat.TimeMs*1000)
	l.liveness.update(int(heartbeat.MembersAlive), int(heartbeat.FailuresTolerated))
	if heartbeat.Epoch >= l.cluster.Term() { // a deposed leader may still send heartbeats
		l.recordFullDisks(heartbeat.FullDisks)
	}
	if heartbeat.Confirmed && heartbeat.Incarnation == l.cluster.Incarnation() {
		l.staleness.recordLeaderCommitIndex(time.Duration(heartbeat.ClockUs)*time.Microsecond, heartbeat.CommitIndex)
	}
	return &nodepb.HeartbeatResponse{
		Term: l.cluster.Term(), WallUs: l.config.Clock.Wall().UnixMicro(), AppliedIndex: l.cluster.AppliedIndex(),
		Version: l.config.Version, DiskFree: l.cluster.DiskFree(), DiskNearlyFull: l.cluster.CheckDiskSpace() != nil,
		Incarnation: l.cluster.Incarnation(), ClockUs: l.config.Clock.Monotonic().Microseconds(),
		SnapshotIndex: l.cluster.NewestSnapshotIndex(),
	}
}
