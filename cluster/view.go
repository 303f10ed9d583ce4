package cluster

import (
	"time"

	"github.com/hashicorp/raft"
)

// Members returns the members in the order of Raft's configuration.
func (c *Cluster) Members() []Member {
	r := c.raft.Load()
	if r == nil {
		return nil
	}
	_, leader := r.LeaderWithID()
	servers := c.raftServers()
	out := make([]Member, 0, len(servers))
	for _, s := range servers {
		out = append(out, c.describeMember(r, s, s.ID == leader))
	}
	return out
}

func (c *Cluster) describeMember(r *raft.Raft, s raft.Server, leader bool) Member {
	id := string(s.ID)
	m := Member{
		ID: id, Name: id, PeerAddress: c.peerAddressFromLog(s), Suffrage: NonVoter,
		Leader: leader, Self: id == c.NodeID(),
	}
	if s.Suffrage == raft.Voter {
		m.Suffrage = Voter
	}
	if t := c.table.get(id); t != nil {
		m.Name = t.GetName()
		m.APIAddress = t.GetApiAddress()
		m.GossipAddress = t.GetGossipAddress()
		m.FormatLevel = t.GetFormatLevel()
		m.SharedSettings = t.GetSharedSettings()
		m.SentinelAddress = t.GetSentinelAddress()
	}
	if m.Self {
		m.Alive = true
		m.Healthy = true
		m.LastSeen = time.Now()
		m.LastIndex, m.Term = lastLogPosition(r)
		return m
	}
	m.LastSeen = c.peers.lastSeen(id)
	m.Alive = c.isAlive(id)
	m.Healthy = m.Alive
	if h, ok := c.autopilot.memberHealth(id); ok {
		m.Healthy = h.healthy
		m.LastIndex = h.lastIndex
		m.Term = h.lastTerm
	}
	return m
}

// isAlive reports whether this node had recent contact with id.
func (c *Cluster) isAlive(id string) bool {
	return id == c.NodeID() ||
		(!c.peers.lastSeen(id).IsZero() && c.peers.sinceLastSeen(id) < peerLivenessTimeout(c.cfg.ElectionTimeout))
}

// peerLivenessTimeout returns how long a node counts as alive after a contact.
func peerLivenessTimeout(electionTimeout time.Duration) time.Duration {
	return max(3*time.Second, 4*electionTimeout)
}

// Status returns this node's view of itself and the cluster.
func (c *Cluster) Status() Status {
	id := c.identity.get()
	s := Status{
		NodeID: id.NodeID, Name: c.name, Incarnation: id.Incarnation, ClusterID: id.ClusterID,
		State: c.state(), Reason: c.reason.get(), AppliedIndex: c.applied.Load(), LastContact: -1,
	}
	l, _ := c.Leadership()
	s.Epoch = l.Epoch
	r := c.raft.Load()
	if r == nil {
		return s
	}
	_, leader := r.LeaderWithID()
	s.LeaderID = string(leader)
	s.Term, s.CommitIndex = r.CurrentTerm(), r.CommitIndex()
	s.LastIndex, s.SnapshotIndex = r.LastIndex(), lastSnapshotIndex(r)
	if first, err := c.store.LogStore().FirstIndex(); err == nil {
		s.FirstIndex = first
	}
	at := r.LastContact()
	if s.State == StateLeader {
		s.LastContact = 0
	} else if !at.IsZero() {
		s.LastContact = time.Since(at)
	}
	s.Members = c.Members()
	for _, m := range s.Members {
		s.Voter = s.Voter || (m.Self && m.Suffrage == Voter)
	}
	return s
}

// state returns this node's lifecycle state.
func (c *Cluster) state() State {
	id := c.identity.get()
	r := c.raft.Load()
	switch {
	case id.Removed:
		return StateRemoved
	case c.ctx.Err() != nil:
		return StateClosed
	case r == nil && id.ClusterID == "":
		return StateStarting
	case r == nil:
		return StateJoining
	}
	switch r.State() {
	case raft.Leader:
		return StateLeader
	case raft.Candidate:
		return StateCandidate
	case raft.Shutdown:
		return StateClosed
	}
	if _, in := c.raftServer(id.NodeID); !in {
		return StateJoining
	}
	return StateFollower
}
