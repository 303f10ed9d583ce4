package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"
)

const (
	// maxPromotionLag is how many entries a node may lag and still count as caught up.
	maxPromotionLag = 250
	// cleanupInterval is how often the leader checks for unfinished removals.
	cleanupInterval = time.Second
)

// autopilotRunner runs raft-autopilot while this node is the leader. It monitors members, promotes caught-up non-voters
// and removes dead members.
type autopilotRunner struct {
	c        *Cluster
	state    atomic.Pointer[autopilot.State] // nil unless this node is the leader
	removals sync.WaitGroup                  // in progress
}

func newAutopilotRunner(c *Cluster) *autopilotRunner { return &autopilotRunner{c: c} }

// run blocks until ctx is done and all its goroutines have exited.
func (a *autopilotRunner) run(ctx context.Context) {
	update, reconcile := a.intervals()
	ap := autopilot.New(autopilotRaft{a.c.raft.Load(), a.c, ctx}, &autopilotDelegate{a, ctx},
		autopilot.WithLogger(newRaftLogger(a.c.ctx, a.c.log, "autopilot")),
		autopilot.WithPromoter(&autopilotPromoter{c: a.c}),
		autopilot.WithUpdateInterval(update),
		autopilot.WithReconcileInterval(reconcile))
	ap.Start(ctx)
	tick := time.NewTicker(cleanupInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		a.c.finishPendingMemberRemovals(ctx)
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	_, done := ap.IsRunning()
	<-done
	a.removals.Wait()
	a.state.Store(nil)
}

// intervals returns how often autopilot polls members and how often it reconciles. It polls a few times per
// stabilization period.
func (a *autopilotRunner) intervals() (update, reconcile time.Duration) {
	update = min(max(a.c.cfg.PromoteAfter/4, 200*time.Millisecond), autopilot.DefaultUpdateInterval)
	return update, 2 * update
}

// autopilotRaft adapts Raft for autopilot.
type autopilotRaft struct {
	*raft.Raft
	c   *Cluster
	ctx context.Context
}

// AddVoter promotes a member under the membership lock. Autopilot decides on slightly stale state, and a node that was
// removed since must not be added back as a voter.
func (a autopilotRaft) AddVoter(
	id raft.ServerID,
	addr raft.ServerAddress,
	prevIndex uint64,
	timeout time.Duration,
) raft.IndexFuture {
	if err := a.c.lockMembership(a.ctx); err != nil {
		return errorFuture{err}
	}
	defer a.c.unlockMembership()
	s, member := a.c.raftServer(string(id))
	if !member || s.Address != addr || a.c.table.isRemoved(string(id)) {
		return errorFuture{newError(CodeConflict, "node %s was removed or changed its address in the meantime", id)}
	}
	f := a.Raft.AddVoter(id, addr, prevIndex, timeout)
	_ = f.Error() // hold the lock until the change finishes; autopilot calls Error again
	return f
}

// errorFuture is a raft.IndexFuture that has already failed.
type errorFuture struct{ err error }

// Error implements raft.Future.
func (f errorFuture) Error() error { return f.err }

// Index implements raft.IndexFuture.
func (errorFuture) Index() uint64 { return 0 }

// memberHealth is the leader's view of a member.
type memberHealth struct {
	healthy             bool
	lastIndex, lastTerm uint64
}

// memberHealth returns the health of a member. Only the leader knows it.
func (a *autopilotRunner) memberHealth(id string) (memberHealth, bool) {
	state := a.state.Load()
	if state == nil {
		return memberHealth{}, false
	}
	s, ok := state.Servers[raft.ServerID(id)]
	if !ok {
		return memberHealth{}, false
	}
	return memberHealth{s.Health.Healthy && a.c.isCaughtUp(s.Server.ID), s.Stats.LastIndex, s.Stats.LastTerm}, true
}

// isCaughtUp reports whether a member has all but the newest entries of this leader's log and still acknowledges
// appends. Only such a member can complete the quorum immediately when another member fails.
func (c *Cluster) isCaughtUp(id raft.ServerID) bool {
	if string(id) == c.NodeID() {
		return true
	}
	r := c.raft.Load()
	index, at := c.transport.LastAcked(id, r.CurrentTerm())
	maxAge := 2 * (c.cfg.ElectionTimeout + c.cfg.CommitTimeout)
	return index > 0 && index+maxPromotionLag >= r.LastIndex() && time.Since(at) < maxAge
}

// autopilotDelegate implements autopilot.ApplicationIntegration.
type autopilotDelegate struct {
	*autopilotRunner
	ctx context.Context
}

// AutopilotConfig returns the autopilot settings.
func (d *autopilotDelegate) AutopilotConfig() *autopilot.Config {
	return &autopilot.Config{
		CleanupDeadServers:      d.c.cfg.DeadAfter > 0,
		LastContactThreshold:    peerLivenessTimeout(d.c.cfg.ElectionTimeout),
		MaxTrailingLogs:         maxPromotionLag,
		MinQuorum:               uint(d.c.cfg.BootstrapExpect),
		ServerStabilizationTime: d.c.cfg.PromoteAfter,
	}
}

// NotifyState stores the latest state for Members.
func (d *autopilotDelegate) NotifyState(s *autopilot.State) { d.state.Store(s) }

// KnownServers returns exactly the Raft configuration, so that autopilot never removes a server as stale.
func (d *autopilotDelegate) KnownServers() map[raft.ServerID]*autopilot.Server {
	known := map[raft.ServerID]*autopilot.Server{}
	for _, s := range d.c.raftServers() {
		known[s.ID] = &autopilot.Server{
			ID: s.ID, Name: string(s.ID), Address: s.Address, NodeStatus: d.nodeStatus(string(s.ID)),
			RaftVersion: raft.ProtocolVersionMax, IsLeader: string(s.ID) == d.c.NodeID(), NodeType: autopilot.NodeVoter,
		}
	}
	return known
}

func (d *autopilotDelegate) nodeStatus(id string) autopilot.NodeStatus {
	if d.c.isAlive(id) {
		return autopilot.NodeAlive
	}
	return autopilot.NodeFailed
}

// FetchServerStats queries every server for its last log index and term.
func (d *autopilotDelegate) FetchServerStats(
	ctx context.Context,
	servers map[raft.ServerID]*autopilot.Server,
) map[raft.ServerID]*autopilot.ServerStats {
	var ids []string
	for _, s := range d.c.raftServers() { // including dead ones: a response marks them alive
		ids = append(ids, string(s.ID))
	}
	out := map[raft.ServerID]*autopilot.ServerStats{}
	for id, stats := range d.c.queryMembers(ctx, ids) {
		out[raft.ServerID(id)] = &autopilot.ServerStats{LastTerm: stats.GetLastTerm(), LastIndex: stats.GetLastIndex()}
	}
	return out
}

// RemoveFailedServer removes a long-dead member. It works in the background, as autopilot requires.
func (d *autopilotDelegate) RemoveFailedServer(s *autopilot.Server) {
	d.removals.Go(func() {
		ctx, cancel := context.WithTimeout(d.ctx, changeTimeout)
		defer cancel()
		err := d.c.removeDeadMember(ctx, string(s.ID))
		if err != nil && !errors.Is(err, ErrNotLeader) && d.ctx.Err() == nil {
			d.c.log.Warn("cannot remove a dead member yet; retrying", "member", s.ID, "error", err)
		}
	})
}

// removeDeadMember removes an unresponsive member, unless too few voters would remain.
func (c *Cluster) removeDeadMember(ctx context.Context, id string) error {
	if err := c.lockMembership(ctx); err != nil {
		return err
	}
	defer c.unlockMembership()
	if _, member := c.raftServer(id); !member || !c.isMemberDead(ctx, id, c.cfg.DeadAfter) {
		return nil
	}
	// Pass dead=false, so that automatic removal never leaves fewer voters than bootstrap_expect.
	return c.removeMemberLocked(ctx, id, false)
}

// autopilotPromoter tightens two autopilot rules. A node is promoted only after this leader has seen it stable for
// Config.PromoteAfter (autopilot lets a new leader promote immediately). A member is removed only after being
// unreachable for Config.DeadAfter (autopilot removes any member that is currently down).
type autopilotPromoter struct {
	autopilot.StablePromoter
	c *Cluster
}

// CalculatePromotionsAndDemotions promotes the stable non-voters.
func (p *autopilotPromoter) CalculatePromotionsAndDemotions(
	_ *autopilot.Config, s *autopilot.State,
) autopilot.RaftChanges {
	var changes autopilot.RaftChanges
	for id, server := range s.Servers {
		known := p.c.table.get(string(id)) != nil // missing after an unfinished join
		if known && server.State == autopilot.RaftNonVoter && server.Health.IsStable(time.Now(), p.c.cfg.PromoteAfter) {
			changes.Promotions = append(changes.Promotions, id)
		}
	}
	return changes
}

// FilterFailedServerRemovals limits removals to members that have been unreachable for Config.DeadAfter.
func (p *autopilotPromoter) FilterFailedServerRemovals(
	_ *autopilot.Config,
	_ *autopilot.State,
	failed *autopilot.FailedServers,
) *autopilot.FailedServers {
	recentlySeen := func(s *autopilot.Server) bool { return p.c.peers.sinceLastSeen(string(s.ID)) < p.c.cfg.DeadAfter }
	return &autopilot.FailedServers{
		FailedNonVoters: slices.DeleteFunc(failed.FailedNonVoters, recentlySeen),
		FailedVoters:    slices.DeleteFunc(failed.FailedVoters, recentlySeen),
	}
}
