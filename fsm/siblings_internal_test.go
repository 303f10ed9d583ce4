package fsm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// treeFixture is an sessionTreap and a reference slice with the same sessions.
type treeFixture struct {
	t      *testing.T
	random *rand.Rand
	tree   sessionTreap
	root   sessionSlot
	in     []sessionSlot
	out    []sessionSlot
	seq    uint64
}

// newTreeFixture creates sessions under three policies with few distinct last uses. Few priorities give unbalanced
// trees.
func newTreeFixture(t *testing.T, seed uint64, priorities uint32) *treeFixture {
	g := &treeFixture{
		t:      t,
		random: rand.New(rand.NewPCG(seed, 77)),
		tree:   sessionTreap{sessions: &sessionTable{}, kind: ownerKind(seed) % ownerKinds},
	}
	for range 60 {
		slot := g.tree.sessions.recs.Grow(0)
		g.tree.sessions.links.Grow(0)
		r := g.rec(slot)
		r.policy = uint8(g.random.IntN(3))
		if g.random.IntN(4) == 0 {
			r.flags = sessionPermanent
		}
		binary.LittleEndian.PutUint32(r.id[8:], g.random.Uint32N(priorities))
		g.out = append(g.out, slot)
	}
	return g
}

func (g *treeFixture) rec(slot sessionSlot) *sessionRec { return g.tree.sessions.recs.At(slot) }

// take moves a random session between the two lists.
func (g *treeFixture) take(from, to *[]sessionSlot) sessionSlot {
	i := g.random.IntN(len(*from))
	slot := (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	*to = append(*to, slot)
	return slot
}

// step adds a session, takes one out, or uses one.
func (g *treeFixture) step() {
	switch n := g.random.IntN(3); {
	case n == 0 && len(g.out) > 0:
		slot := g.take(&g.out, &g.in)
		g.seq++
		g.rec(slot).seq, g.rec(slot).lastUseMS = g.seq, g.random.Int64N(20)
		if g.random.IntN(2) == 0 {
			g.root = g.tree.append(g.root, slot)
		} else {
			g.root = g.tree.insert(g.root, slot)
		}
	case n == 1 && len(g.in) > 0:
		g.root = g.tree.remove(g.root, g.take(&g.in, &g.out))
	case n == 2 && len(g.in) > 0:
		slot := g.in[g.random.IntN(len(g.in))]
		g.root = g.tree.remove(g.root, slot)
		g.rec(slot).lastUseMS += g.random.Int64N(5)
		g.root = g.tree.insert(g.root, slot)
	}
}

// under returns the expected range and order of a policy's permanent or other sessions.
func (g *treeFixture) under(of policyRangeKey) (want sessionRangeSummary, order []sessionSlot) {
	for _, slot := range g.in {
		if g.tree.rangeKey(slot) == of {
			order = append(order, slot)
		}
	}
	slices.SortFunc(order, func(a, b sessionSlot) int {
		x, y := g.rec(a), g.rec(b)
		return cmp.Or(cmp.Compare(x.lastUseMS, y.lastUseMS), cmp.Compare(x.seq, y.seq))
	})
	if len(order) > 0 {
		want = sessionRangeSummary{count: uint32(len(order)), idle: order[0], first: g.oldest(order)}
	}
	return want, order
}

func (g *treeFixture) oldest(of []sessionSlot) sessionSlot {
	if len(of) == 0 {
		return 0
	}
	return slices.MinFunc(of, func(a, b sessionSlot) int { return cmp.Compare(g.rec(a).seq, g.rec(b).seq) })
}

// walk returns the sessions of a subtree in order, and checks each node's aggregates and position.
func (g *treeFixture) walk(root sessionSlot) []sessionSlot {
	if root == 0 {
		return nil
	}
	k := *g.tree.mutableNode(root)
	for _, child := range []sessionSlot{k.left, k.right} {
		if child != 0 && g.tree.hasHigherPriority(child, root) {
			g.t.Fatalf("session %d stands below %d", child, root)
		}
	}
	all := append(append(g.walk(k.left), root), g.walk(k.right)...)
	if int(k.size) != len(all) || k.oldest != g.oldest(all) {
		g.t.Fatalf("the node of session %d records %d sessions, the oldest %d; it has %v", root, k.size, k.oldest, all)
	}
	return all
}

// check compares all query results of the tree with the slice.
func (g *treeFixture) check(step string) {
	g.t.Helper()
	all := g.walk(g.root)
	compare := func(a, b sessionSlot) int {
		if g.tree.less(a, b) {
			return -1
		}
		return 1
	}
	if !slices.IsSortedFunc(all, compare) {
		g.t.Fatalf("%s: %v is out of order", step, all)
	}
	if int(g.tree.size(g.root)) != len(g.in) || g.tree.oldest(g.root) != g.oldest(g.in) {
		g.t.Fatalf(
			"%s: %d sessions, the oldest %d; want %d and %d",
			step,
			g.tree.size(g.root),
			g.tree.oldest(g.root),
			len(g.in),
			g.oldest(g.in),
		)
	}
	for of := range newPolicyRangeKey(4, false) {
		want, order := g.under(of)
		if got := g.tree.rangeSummary(g.root, of); got != want {
			g.t.Fatalf("%s: of indexKey %d got %+v, want %+v", step, of, got, want)
		}
		var seen []sessionSlot
		limit := g.random.IntN(len(order) + 1)
		whole := g.tree.walkRange(g.root, of, func(slot sessionSlot) bool {
			seen = append(seen, slot)
			return len(seen) <= limit
		})
		if whole != (limit >= len(order)) || !slices.Equal(seen, order[:min(limit+1, len(order))]) {
			g.t.Fatalf("%s: of indexKey %d visited %v of %v, returned %v", step, of, seen, order, whole)
		}
	}
}

// Checks aggregates, order and shape, for balanced and unbalanced trees.
func TestOwnerTree_MatchesSlice(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		for _, priorities := range []uint32{1, 4, 1 << 31} {
			g := newTreeFixture(t, seed, priorities)
			for n := range 400 {
				g.step()
				g.check(fmt.Sprintf("seed %d, %d priorities, step %d", seed, priorities, n))
			}
		}
	}
}

// invalidSlot belongs to no session, so following a link to it panics.
const invalidSlot = 1<<31 - 1

// crowd makes a user with many sessions, far more than one entry ends.
func crowd(t *testing.T, sessions int) *Machine {
	t.Helper()
	m := New(Options{})
	hash := "hash"
	do(t, m, &fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{
		Name: "ann", Mode: fsmpb.PutUser_MODE_CREATE, PasswordHash: &hash, Caller: &fsmpb.Caller{System: true}}}})
	for first := 0; first < sessions; first += 1000 {
		var commands []*fsmpb.Command
		for n := first; n < first+1000; n++ {
			var key session.KeyHash
			var id session.ID
			binary.BigEndian.PutUint64(key[:], uint64(n)*0x9e3779b97f4a7c15)
			copy(id[:], key[:])
			binary.BigEndian.PutUint64(id[8:], (uint64(n)+1)*0xbf58476d1ce4e5b9)
			commands = append(commands, &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{
				KeyHash: key[:], Id: id[:], User: "ann", Trusted: true, Caller: &fsmpb.Caller{System: true}}}})
		}
		do(t, m, commands...)
	}
	return m
}

func do(t *testing.T, m *Machine, commands ...*fsmpb.Command) *ApplyResult {
	t.Helper()
	data, err := (&fsmpb.Entry{FormatLevel: 1, Epoch: 1, ClockMs: 1_700_000_000_000,
		Batches: []*fsmpb.Batch{{Commands: commands}}}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	applied, err := m.Apply(m.Index()+1, 1, data)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range applied.Batches[0].Results {
		if r.Rejection != nil {
			t.Fatalf("got %v", r)
		}
	}
	return applied
}

// trap breaks the links of a user's sessions that a bounded operation never reaches: in the ring after the first ones,
// and in the tree except along its edges.
func trap(m *Machine, user string, first int) {
	s := stateOf(m)
	links := s.users.links.At(s.users.find(user))
	edge := map[sessionSlot]bool{}
	for n := *links.treapRoot(false); n != 0; n = s.sessions.treap(ofUser).mutableNode(n).left {
		edge[n] = true
	}
	for n := *links.treapRoot(false); n != 0; n = s.sessions.treap(ofUser).mutableNode(n).right {
		edge[n] = true
	}
	for n := sessionSlot(1); n < s.sessions.recs.Len; n++ {
		k := s.sessions.treap(ofUser).mutableNode(n)
		if !edge[n] {
			k.left, k.right = invalidSlot, invalidSlot
		}
	}
	at := *links.ringHead(false)
	for range first {
		at = s.sessions.nextInRing(at, ofUser)
	}
	s.sessions.ensureSiblingLinks(at, ofUser).next = invalidSlot
}

// touched counts the chunks of session records that were written since a snapshot began.
func touched(m *Machine) int {
	return stateOf(m).sessions.recs.CountChunksCopiedSince(stateOf(m).SnapshotGen)
}

// The revoking entry reads few sessions and writes none. Each later entry reads only those it removes.
func TestRevokeUser_DoesBoundedWork(t *testing.T) {
	t.Parallel()
	const sessions, scanned = 20_000, 3 * DefaultRemovalsPerEntry
	by := &fsmpb.Caller{System: true}
	disabled, password := true, "another hash"
	for name, command := range map[string]*fsmpb.Command{
		"disabled": {Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE,
			Disabled: &disabled, Caller: by}}},
		"password": {Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE,
			PasswordHash: &password, Caller: by}}},
		"deleted": {Kind: &fsmpb.Command_DeleteUser{DeleteUser: &fsmpb.DeleteUser{Name: "ann", Caller: by}}},
		"revoked": {Kind: &fsmpb.Command_RevokeUserSessions{RevokeUserSessions: &fsmpb.RevokeUserSessions{User: "ann",
			Caller: by}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := crowd(t, sessions)
			trap(m, "ann", scanned)
			defer m.Snapshot().Release()
			if applied := do(t, m, command); len(applied.Ended) > 0 || touched(m) > 0 {
				t.Errorf("ended %d, wrote to %d chunks of sessions", len(applied.Ended), touched(m))
			}
			if stateOf(m).sessions.revoked != sessions || stateOf(m).sessions.live != 0 {
				t.Errorf("%d are dead and %d live, of %d", stateOf(m).sessions.revoked, stateOf(m).sessions.live, sessions)
			}
			for entry := 1; entry <= 2; entry++ {
				applied := do(t, m)
				if len(applied.Ended) != DefaultRemovalsPerEntry || touched(m) > entry*DefaultRemovalsPerEntry {
					t.Errorf("entry %d ended %d and wrote to %d chunks", entry, len(applied.Ended), touched(m))
				}
			}
			if n := m.Stats().Sessions; n != sessions-2*DefaultRemovalsPerEntry {
				t.Errorf("%d are left", n)
			}
		})
	}
}
