package raftlog

import (
	"maps"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/node/nodepb"
)

// peers holds, on the leader, each node's last heartbeat reply.
type peers struct {
	mu   sync.Mutex
	last map[string]peer
}

type peer struct {
	applied uint64
	version string
	free    *uint64
	at      time.Duration // of the reply, by the leader's monotonic clock
}

func newPeers() *peers { return &peers{last: map[string]peer{}} }

func (p *peers) recordReply(id string, r *nodepb.HeartbeatResponse, at time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last[id] = peer{applied: r.AppliedIndex, version: r.Version, free: r.DiskFree, at: at}
}

// report lists the peers' state as of now.
func (p *peers) report(now time.Duration) *nodepb.PeersResponse {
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

// alive counts the nodes that have replied recently.
func (p *peers) alive(now time.Duration) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, known := range p.last {
		if now-known.at < livenessWindow {
			n++
		}
	}
	return n
}

// retain drops the nodes for which member returns false.
func (p *peers) retain(member func(id string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.last, func(id string, _ peer) bool { return !member(id) })
}
