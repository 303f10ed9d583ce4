package cluster

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// peerTracker holds what this node has learned about other nodes outside the log: the member records that they
// announced (called claims) and the time of the last contact. This data may be stale. A wrong address is harmless,
// because the handshake verifies the peer's node id.
type peerTracker struct {
	opened time.Time

	mu        sync.RWMutex
	claims    map[string]*clusterpb.Member // values are immutable
	seen      map[string]time.Time
	gossip    map[string]bool // nodes that gossip reports alive
	verifying map[string]bool // nodes whose claim is being verified
}

func newPeerTracker() *peerTracker {
	return &peerTracker{
		opened:    time.Now(),
		claims:    map[string]*clusterpb.Member{},
		seen:      map[string]time.Time{},
		gossip:    map[string]bool{},
		verifying: map[string]bool{},
	}
}

// beginDuplicateIDCheck notes that a member record announced by node id is being verified, until endDuplicateIDCheck.
// It returns false if a verification for id is already running.
func (p *peerTracker) beginDuplicateIDCheck(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.verifying[id] {
		return false
	}
	p.verifying[id] = true
	return true
}

func (p *peerTracker) endDuplicateIDCheck(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.verifying, id)
}

// recordAnnouncement stores the record that a node announced. The higher incarnation wins.
func (p *peerTracker) recordAnnouncement(m *clusterpb.Member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if old := p.claims[m.GetId()]; old == nil || old.GetIncarnation() <= m.GetIncarnation() {
		p.claims[m.GetId()] = m
	}
}

// lastAnnouncement returns the last record that id announced, or nil.
func (p *peerTracker) lastAnnouncement(id string) *clusterpb.Member {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.claims[id]
}

// markAlive records a contact with id.
func (p *peerTracker) markAlive(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen[id] = time.Now()
}

// setGossipAlive records the nodes that gossip currently reports alive.
func (p *peerTracker) setGossipAlive(ids map[string]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gossip = ids
	for id := range ids {
		p.seen[id] = time.Now()
	}
}

// isGossipAlive reports whether gossip considers id alive.
func (p *peerTracker) isGossipAlive(id string) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.gossip[id]
}

// lastSeen returns the time of the last contact with id, or zero.
func (p *peerTracker) lastSeen(id string) time.Time {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.seen[id]
}

// sinceLastSeen returns the time since the last contact with id, or since this node started if there was none.
func (p *peerTracker) sinceLastSeen(id string) time.Duration {
	seen := p.lastSeen(id)
	if seen.IsZero() {
		seen = p.opened
	}
	return time.Since(seen)
}

// pruneNodesExcept drops all nodes except the given ones.
func (p *peerTracker) pruneNodesExcept(ids map[string]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.claims, func(id string, _ *clusterpb.Member) bool { return !ids[id] })
	maps.DeleteFunc(p.seen, func(id string, _ time.Time) bool { return !ids[id] })
}

// latestMemberRecord returns the newest known member record of a node, either announced by that node or stored in the
// log, or nil if there is none.
func (c *Cluster) latestMemberRecord(id string) *clusterpb.Member {
	record, claim := c.table.get(id), c.peers.lastAnnouncement(id)
	if claim != nil && claim.GetIncarnation() >= record.GetIncarnation() {
		return claim
	}
	return record
}

// addressOf returns the best known peer address of a member: from its latest record, or else its address at admission.
func (c *Cluster) addressOf(id string) (string, bool) {
	if m := c.latestMemberRecord(id); m.GetPeerAddress() != "" {
		return m.GetPeerAddress(), true
	}
	if s, member := c.raftServer(id); member {
		return addressInRaftConfig(s), true
	}
	return "", false
}

// peerAddressFromLog returns a member's peer address according to the log only: the address in its member record, or
// else the one it had when it joined.
func (c *Cluster) peerAddressFromLog(s raft.Server) string {
	if addr := c.table.get(string(s.ID)).GetPeerAddress(); addr != "" {
		return addr
	}
	return addressInRaftConfig(s)
}

// serverAddress returns the address stored in the Raft configuration: the node id plus the address at admission. It
// never changes, because Raft 1.7.3 has a data race on address changes (replication.go: updateLastAppended reads
// followerReplication.peer without the lock). A member that changes address updates its record instead. The id
// distinguishes two servers when one is admitted at the other's former address.
func serverAddress(id, addr string) raft.ServerAddress {
	return link.AddressWithNodeID(id, raft.ServerAddress(addr))
}

// addressInRaftConfig returns the address that a server had at admission.
func addressInRaftConfig(s raft.Server) string { return link.ParsePeerAddress(s.Address).Addr }

// ServerAddr implements raft.ServerAddressProvider. The result holds the address to dial and the node id to expect.
func (c *Cluster) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == c.NodeID() {
		return raft.ServerAddress(c.PeerAddress()), nil // the address Raft advertises
	}
	addr, ok := c.addressOf(string(id))
	if !ok {
		return "", newError(CodeUnknownNode, "no address is known for node %s", id)
	}
	return link.AddressWithNodeID(string(id), raft.ServerAddress(addr)), nil
}

// raftServers returns Raft's latest configuration; empty before bootstrap.
func (c *Cluster) raftServers() []raft.Server {
	r := c.raft.Load()
	if r == nil {
		return nil
	}
	return r.GetConfiguration().Configuration().Servers
}

// raftServer returns id's entry in Raft's latest configuration.
func (c *Cluster) raftServer(id string) (raft.Server, bool) {
	servers := c.raftServers()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
	if i < 0 {
		return raft.Server{}, false
	}
	return servers[i], true
}

// voterIDs returns the ids of the voters.
func (c *Cluster) voterIDs() []string {
	servers := c.raftServers()
	ids := make([]string, 0, len(servers))
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}
