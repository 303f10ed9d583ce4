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

// State is a member's state according to gossip.
type State string

// The states of a member.
const (
	Alive State = "alive" // includes suspects until they are declared dead
	Left  State = "left"  // left gracefully
	Dead  State = "dead"  // declared dead by the pool
)

// Member is one node as gossip knows it.
type Member struct {
	Name  string
	Addr  string // gossip host:port
	Meta  []byte // must not be changed
	State State
	Since time.Time     // when State was entered, by this node's clock
	RTT   time.Duration // of the last successful probe; 0 = none yet
}

// maxGone bounds the members that are remembered after they left or died.
const maxGone = 128

// table is this package's copy of the member list. Its lock covers only map operations, so the delegates, which run
// under memberlist's lock, never block.
type table struct {
	events chan struct{} // capacity 1: changes are coalesced

	mu      sync.Mutex
	members map[string]*entry
}

// entry is a member and whether this node's last probe of it failed.
type entry struct {
	Member
	suspect bool
}

func newTable() *table {
	return &table{events: make(chan struct{}, 1), members: make(map[string]*entry)}
}

// set records a node. memberlist owns n, so all retained data is copied.
func (t *table) set(n *memberlist.Node, state State) {
	t.mu.Lock()
	now := time.Now()
	e := t.members[n.Name]
	if e == nil {
		e = &entry{Member: Member{Name: n.Name}}
		t.members[n.Name] = e
	}
	if e.State != state {
		e.State, e.Since = state, now
	}
	e.suspect = false
	e.Addr = n.Address()
	if !isLeaving(n.Meta) && !bytes.Equal(e.Meta, n.Meta) {
		e.Meta = bytes.Clone(n.Meta)
	}
	t.pruneGone()
	t.mu.Unlock()
	select {
	case t.events <- struct{}{}:
	default: // already signaled
	}
}

// pruneGone drops the oldest departed members beyond maxGone. The caller holds mu.
func (t *table) pruneGone() {
	var gone []*entry
	for _, e := range t.members {
		if e.State != Alive {
			gone = append(gone, e)
		}
	}
	if len(gone) <= maxGone {
		return
	}
	slices.SortFunc(gone, func(a, b *entry) int { return a.Since.Compare(b.Since) })
	for _, e := range gone[:len(gone)-maxGone] {
		delete(t.members, e.Name)
	}
}

// recordAck records a successful probe.
func (t *table) recordAck(name string, rtt time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.members[name]; e != nil {
		e.suspect, e.RTT = false, rtt
	}
}

// list returns all members sorted by name.
func (t *table) list() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	members := make([]Member, 0, len(t.members))
	for e := range maps.Values(t.members) {
		members = append(members, e.Member)
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return members
}

// suspected records a failed probe.
func (t *table) suspected(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.members[name]; e != nil && e.State == Alive {
		e.suspect = true
	}
}

// count returns the numbers of members.
func (t *table) count() (s Stats) {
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
