package raftlog

import (
	"maps"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/node/nodepb"
)

// peers remembers, at the leader, what the other nodes last answered to its heartbeats.
type peers struct {
	mu   sync.Mutex
	last map[string]peer
}

type peer struct {
	applied uint64
	version string
	free    *uint64
	at      time.Duration // of the answer, by the leader's monotonic clock
}

func newPeers() *peers { return &peers{last: map[string]peer{}} }

func (p *peers) heard(id string, r *nodepb.HeartbeatResponse, at time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last[id] = peer{applied: r.AppliedIndex, version: r.Version, free: r.DiskFree, at: at}
}

// report lists what is known at the given moment.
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

// alive counts the nodes that have answered lately.
func (p *peers) alive(now time.Duration) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, known := range p.last {
		if now-known.at < answerWithin {
			n++
		}
	}
	return n
}

// keep forgets the nodes for which it is false.
func (p *peers) keep(member func(id string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.last, func(id string, _ peer) bool { return !member(id) })
}
