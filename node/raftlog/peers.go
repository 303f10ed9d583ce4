package raftlog

import (
	"maps"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/node/nodepb"
)

// peerTracker holds, on the leader, each node's last heartbeat reply.
type peerTracker struct {
	mu   sync.Mutex
	last map[string]peerState
}

type peerState struct {
	applied uint64
	version string
	free    *uint64
	disk    diskState
	at      time.Duration // time of the reply, by the leader's monotonic clock
}

// diskState is what the leader needs to decide whether the cluster accepts new data.
type diskState struct {
	nearlyFull    bool
	freeBytes     uint64 // valid if nearlyFull
	snapshotIndex uint64 // of the newest snapshot
}

func newPeerTracker() *peerTracker { return &peerTracker{last: map[string]peerState{}} }

func (p *peerTracker) recordReply(id string, r *nodepb.HeartbeatResponse, at time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last[id] = peerState{
		applied: r.AppliedIndex, version: r.Version, free: r.DiskFree, at: at,
		disk: diskState{nearlyFull: r.DiskNearlyFull, freeBytes: r.GetDiskFree(), snapshotIndex: r.SnapshotIndex},
	}
}

// disk returns the state of a node's disk, and whether the node has replied recently.
func (p *peerTracker) disk(id string, now time.Duration) (_ diskState, alive bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, replied := p.last[id]
	return known.disk, replied && now-known.at < livenessWindow
}

// report lists the peers' state as of now.
func (p *peerTracker) report(now time.Duration) *nodepb.PeersResponse {
	p.mu.Lock()
	defer p.mu.Unlock()
	reply := &nodepb.PeersResponse{}
	for id, known := range p.last {
		reply.Peers = append(reply.Peers, &nodepb.PeersResponse_Peer{
			Id: id, AppliedIndex: known.applied, Version: known.version, LastContactUs: (now - known.at).Microseconds(),
			DiskFree: known.free,
		})
	}
	return reply
}

// alive returns the ids of the nodes that have replied recently.
func (p *peerTracker) alive(now time.Duration) (ids []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, known := range p.last {
		if now-known.at < livenessWindow {
			ids = append(ids, id)
		}
	}
	return ids
}

// retain drops the nodes for which member returns false.
func (p *peerTracker) retain(member func(id string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.last, func(id string, _ peerState) bool { return !member(id) })
}
