package gossip

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// MemberState is a member's state according to gossip.
type MemberState string

// The states of a member.
const (
	Alive MemberState = "alive" // includes suspects until they are declared dead
	Left  MemberState = "left"  // left gracefully
	Dead  MemberState = "dead"  // declared dead by the pool
)

// Member is one node as gossip knows it.
type Member struct {
	Name  string
	Addr  string // gossip host:port
	Meta  []byte // must not be changed
	State MemberState
	Since time.Time     // when State was entered, by this node's clock
	RTT   time.Duration // of the last successful probe; 0 = none yet
}

// maxGone bounds the members that are remembered after they left or died.
const maxGone = 128

// memberTable is this package's copy of the member list. Its lock covers only map operations, so the delegates, which
// run under memberlist's lock, never block.
type memberTable struct {
	events chan struct{} // capacity 1: changes are coalesced

	mu      sync.Mutex
	members map[string]*memberEntry
}

// memberEntry is a member and whether this node's last probe of it failed.
type memberEntry struct {
	Member
	suspect bool
}

func newMemberTable() *memberTable {
	return &memberTable{events: make(chan struct{}, 1), members: make(map[string]*memberEntry)}
}

// set records a node. memberlist owns n, so all retained data is copied.
func (t *memberTable) set(n *memberlist.Node, state MemberState) {
	t.mu.Lock()
	now := time.Now()
	e := t.members[n.Name]
	if e == nil {
		e = &memberEntry{Member: Member{Name: n.Name}}
		t.members[n.Name] = e
	}
	if e.State != state {
		e.State, e.Since = state, now
	}
	e.suspect = false
	e.Addr = n.Address()
	if !hasLeavingFlag(n.Meta) && !bytes.Equal(e.Meta, n.Meta) {
		e.Meta = bytes.Clone(n.Meta)
	}
	t.pruneDeparted()
	t.mu.Unlock()
	select {
	case t.events <- struct{}{}:
	default: // already signaled
	}
}

// pruneDeparted drops the oldest departed members beyond maxGone. The caller holds mu.
func (t *memberTable) pruneDeparted() {
	var gone []*memberEntry
	for _, e := range t.members {
		if e.State != Alive {
			gone = append(gone, e)
		}
	}
	if len(gone) <= maxGone {
		return
	}
	slices.SortFunc(gone, func(a, b *memberEntry) int { return a.Since.Compare(b.Since) })
	for _, e := range gone[:len(gone)-maxGone] {
		delete(t.members, e.Name)
	}
}

// recordAck records a successful probe.
func (t *memberTable) recordAck(name string, rtt time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.members[name]; e != nil {
		e.suspect, e.RTT = false, rtt
	}
}

// list returns all members sorted by name.
func (t *memberTable) list() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	members := make([]Member, 0, len(t.members))
	for e := range maps.Values(t.members) {
		members = append(members, e.Member)
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return members
}

// markSuspect records a failed probe.
func (t *memberTable) markSuspect(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.members[name]; e != nil && e.State == Alive {
		e.suspect = true
	}
}

// stats returns the numbers of members.
func (t *memberTable) stats() (s Stats) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.members {
		switch e.State {
		case Alive:
			s.Alive++
		case Left:
			s.Left++
		case Dead:
			s.Dead++
		}
		if e.suspect {
			s.Suspect++
		}
	}
	return s
}
