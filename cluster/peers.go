package cluster

import (
	"maps"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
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
