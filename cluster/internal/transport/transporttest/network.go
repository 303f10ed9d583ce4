// Package transporttest provides an in-memory Raft network in which tests cut, delay and drop messages.
package transporttest

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
)

// ErrNoRoute is returned to the sender of a message that a Network dropped.
var ErrNoRoute = errors.New("no route to that node")

// Network is an in-memory network of nodes in one process. Each route can be cut or delayed in one direction. It works
// in a testing/synctest bubble and is safe for concurrent use.
type Network struct {
	timeout time.Duration

	mu    sync.RWMutex
	nodes map[raft.ServerAddress]*raft.InmemTransport
	cut   map[route]bool
	delay map[route]time.Duration
	drop  func(transport.Message) bool
}

// route is one direction between two nodes.
type route struct{ from, to raft.ServerAddress }

// NewNetwork returns an empty network whose RPCs time out after timeout.
func NewNetwork(timeout time.Duration) *Network {
	return &Network{
		timeout: timeout,
		nodes:   make(map[raft.ServerAddress]*raft.InmemTransport),
		cut:     make(map[route]bool),
		delay:   make(map[route]time.Duration),
	}
}

// Join adds a node connected to all others. Joining again at the same address, as after a restart, replaces the old
// node.
func (n *Network) Join(addr raft.ServerAddress) *transport.Transport {
	return transport.New(n.JoinUnguarded(addr), n)
}

// JoinUnguarded adds a node without guards or faults, for tests of what happens without them.
func (n *Network) JoinUnguarded(addr raft.ServerAddress) *raft.InmemTransport {
	_, joined := raft.NewInmemTransportWithTimeout(addr, n.timeout)
	n.mu.Lock()
	defer n.mu.Unlock()
	for other, node := range n.nodes {
		if other == addr {
			continue
		}
		joined.Connect(other, node)
		node.Connect(addr, joined)
	}
	n.nodes[addr] = joined
	return joined
}

// Cut drops all messages from one node to another, including responses. The reverse direction is unaffected.
func (n *Network) Cut(from, to raft.ServerAddress) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[route{from, to}] = true
}

// Partition cuts all routes between nodes of different groups. Routes within a group, and those of unlisted nodes, are
// unaffected.
func (n *Network) Partition(groups ...[]raft.ServerAddress) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, group := range groups {
		for j, other := range groups {
			if i != j {
				n.cutAll(group, other)
			}
		}
	}
}

// Isolate cuts all routes to and from a node.
func (n *Network) Isolate(addr raft.ServerAddress) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for other := range n.nodes {
		if other != addr {
			n.cut[route{addr, other}], n.cut[route{other, addr}] = true, true
		}
	}
}

// Delay delays all messages from one node to another, including responses.
func (n *Network) Delay(from, to raft.ServerAddress, by time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay[route{from, to}] = by
}

// Drop drops the requests for which lose returns true; nil drops none. lose is called concurrently.
func (n *Network) Drop(lose func(transport.Message) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.drop = lose
}

// Heal removes all cuts and delays. The Drop filter remains.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
	clear(n.delay)
}

// Request implements Faults.
func (n *Network) Request(m transport.Message) error {
	n.mu.RLock()
	drop := n.drop
	n.mu.RUnlock()
	if drop != nil && drop(m) {
		return fmt.Errorf("%s to %s: %w", m.Kind, m.To, ErrNoRoute)
	}
	return n.pass(m, route{m.From, m.To})
}

// Response implements Faults.
func (n *Network) Response(m transport.Message) error { return n.pass(m, route{m.To, m.From}) }

func (n *Network) pass(m transport.Message, w route) error {
	n.mu.RLock()
	delay := n.delay[w]
	n.mu.RUnlock()
	if delay > 0 {
		time.Sleep(delay)
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	if n.cut[w] {
		return fmt.Errorf("%s from %s to %s: %w", m.Kind, w.from, w.to, ErrNoRoute)
	}
	return nil
}

func (n *Network) cutAll(group, other []raft.ServerAddress) {
	for _, from := range group {
		for _, to := range other {
			n.cut[route{from, to}] = true
		}
	}
}
