package fsm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
)

// treapFixture is a sessionTreap and a reference slice with the same sessions.
type treapFixture struct {
	t      *testing.T
	random *rand.Rand
	treap  sessionTreap
	root   sessionSlot
	in     []sessionSlot
	out    []sessionSlot
	seq    uint64
}

// newTreapFixture creates sessions under three policies with few distinct last uses. Few priorities give unbalanced
// treaps.
func newTreapFixture(t *testing.T, seed uint64, priorities uint32) *treapFixture {
	env := &table.Env{Hasher: mem.Hasher(seed)}
	g := &treapFixture{
		t:      t,
		random: rand.New(rand.NewPCG(seed, 77)),
		treap:  sessionTreap{sessions: &sessionTable{env: env}, kind: ownerKind(seed) % ownerKinds},
	}
	for range 60 {
		slot := g.treap.sessions.recs.Grow(0)
		g.treap.sessions.links.Grow(0)
		r := g.rec(slot)
		r.policy = uint8(g.random.IntN(3))
		switch g.random.IntN(4) {
		case 0:
			r.flags = sessionPermanent
		case 1, 2:
			r.flags = sessionInApplication
		}
		binary.LittleEndian.PutUint32(r.id[8:], g.random.Uint32N(priorities))
		g.out = append(g.out, slot)
	}
	return g
}

func (g *treapFixture) rec(slot sessionSlot) *sessionRec { return g.treap.sessions.recs.At(slot) }

// take moves a random session between the two lists.
func (g *treapFixture) take(from, to *[]sessionSlot) sessionSlot {
	i := g.random.IntN(len(*from))
	slot := (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	*to = append(*to, slot)
	return slot
}

// step adds a session, takes one out, or uses one.
func (g *treapFixture) step() {
	switch n := g.random.IntN(3); {
	case n == 0 && len(g.out) > 0:
		slot := g.take(&g.out, &g.in)
		g.seq++
		g.rec(slot).seq, g.rec(slot).lastUseMS = g.seq, g.random.Int64N(20)
		if g.random.IntN(2) == 0 {
			g.root = g.treap.append(g.root, slot)
		} else {
			g.root = g.treap.insert(g.root, slot)
		}
	case n == 1 && len(g.in) > 0:
		g.root = g.treap.remove(g.root, g.take(&g.in, &g.out))
	case n == 2 && len(g.in) > 0:
		slot := g.in[g.random.IntN(len(g.in))]
		g.root = g.treap.remove(g.root, slot)
		g.rec(slot).lastUseMS += g.random.Int64N(5)
		g.root = g.treap.insert(g.root, slot)
	}
}

// under returns the expected range and order of a policy's permanent or other sessions.
func (g *treapFixture) under(of policyRangeKey) (want sessionRangeSummary, order []sessionSlot) {
	for _, slot := range g.in {
		if g.treap.rangeKey(slot) == of {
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

func (g *treapFixture) oldest(of []sessionSlot) sessionSlot {
	if len(of) == 0 {
		return 0
	}
	return slices.MinFunc(of, func(a, b sessionSlot) int { return cmp.Compare(g.rec(a).seq, g.rec(b).seq) })
}

// walk returns the sessions of a subtree in order, and checks each node's aggregates and position.
func (g *treapFixture) walk(root sessionSlot) []sessionSlot {
	if root == 0 {
		return nil
	}
	k := *g.treap.mutableNode(root)
	for _, child := range []sessionSlot{k.left, k.right} {
		if child != 0 && g.treap.hasHigherPriority(child, root) {
			g.t.Fatalf("session %d stands below %d", child, root)
		}
	}
	all := append(append(g.walk(k.left), root), g.walk(k.right)...)
	if int(k.size) != len(all) || k.oldest != g.oldest(all) {
		g.t.Fatalf("the node of session %d records %d sessions, the oldest %d; it has %v", root, k.size, k.oldest, all)
	}
	return all
}

// check compares all query results of the treap with the slice.
func (g *treapFixture) check(step string) {
	g.t.Helper()
	all := g.walk(g.root)
	compare := func(a, b sessionSlot) int {
		if g.treap.less(a, b) {
			return -1
		}
		return 1
	}
	if !slices.IsSortedFunc(all, compare) {
		g.t.Fatalf("%s: %v is out of order", step, all)
	}
	if int(g.treap.size(g.root)) != len(g.in) || g.treap.oldest(g.root) != g.oldest(g.in) {
		g.t.Fatalf(
			"%s: %d sessions, the oldest %d; want %d and %d",
			step,
			g.treap.size(g.root),
			g.treap.oldest(g.root),
			len(g.in),
			g.oldest(g.in),
		)
	}
	seq := g.random.Uint64N(g.seq + 1)
	policies := []policyInterval{allPolicies, onlyPolicy(0), onlyPolicy(1), onlyPolicy(2)}[g.random.IntN(4)]
	later := slices.DeleteFunc(all, func(slot sessionSlot) bool {
		return g.rec(slot).belongsToApplication() || g.rec(slot).seq <= seq || !policies.contains(g.rec(slot).policy)
	})
	visited := map[sessionSlot]bool{}
	g.treap.containsNative(g.root, func(slot sessionSlot) bool {
		visited[slot] = true
		return false
	})
	for _, slot := range g.in {
		isNative := !g.rec(slot).belongsToApplication()
		isFound := g.treap.containsNative(g.root, func(other sessionSlot) bool { return other == slot })
		if visited[slot] != isNative || isFound != isNative {
			g.t.Fatalf("%s: containsNative has visited %d: %v, and found it: %v; want %v", step, slot, visited[slot], isFound,
				isNative)
		}
	}
	if got, want := g.treap.oldestNativeAfter(g.root, policies, seq), g.oldest(later); got != want {
		g.t.Fatalf("%s: the oldest native session after %d is %d, want %d", step, seq, got, want)
	}
	for of := range newPolicyRangeKey(4, false) {
		want, order := g.under(of)
		if got := g.treap.rangeSummary(g.root, of); got != want {
			g.t.Fatalf("%s: of indexKey %d got %+v, want %+v", step, of, got, want)
		}
		var seen []sessionSlot
		limit := g.random.IntN(len(order) + 1)
		whole := g.treap.walkRange(g.root, of, func(slot sessionSlot) bool {
			seen = append(seen, slot)
			return len(seen) <= limit
		})
		if whole != (limit >= len(order)) || !slices.Equal(seen, order[:min(limit+1, len(order))]) {
			g.t.Fatalf("%s: of indexKey %d visited %v of %v, returned %v", step, of, seen, order, whole)
		}
	}
}

// Checks aggregates, order and shape, for balanced and unbalanced treaps.
func TestTreap_MatchesSlice(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		for _, priorities := range []uint32{1, 4, 1 << 31} {
			g := newTreapFixture(t, seed, priorities)
			for n := range 400 {
				g.step()
				g.check(fmt.Sprintf("seed %d, %d priorities, step %d", seed, priorities, n))
			}
		}
	}
}

// A client uses its sessions in the order of the priorities that they would have on a node whose seed it knows.
func TestTreap_StaysBalancedUnlessSeedIsKnown(t *testing.T) {
	t.Parallel()
	const sessions, knownSeed = 1000, 1
	heightWith := func(seed mem.Hasher) int {
		env, random := &table.Env{Hasher: knownSeed}, rand.New(rand.NewPCG(1, 2))
		treap := sessionTreap{sessions: &sessionTable{env: env}, kind: ofAddress}
		var slots []sessionSlot
		for range sessions {
			slot := treap.sessions.recs.Grow(0)
			treap.sessions.links.Grow(0)
			binary.LittleEndian.PutUint64(treap.sessions.recs.At(slot).id[8:], random.Uint64())
			slots = append(slots, slot)
		}
		slices.SortFunc(slots, func(a, b sessionSlot) int {
			return cmp.Compare(treap.priority(treap.sessions.at(a)), treap.priority(treap.sessions.at(b)))
		})
		env.Hasher = seed
		var root sessionSlot
		for i, slot := range slots {
			treap.sessions.recs.At(slot).lastUseMS = int64(i)
			root = treap.insert(root, slot)
		}
		return treap.height(root)
	}
	if got := heightWith(knownSeed); got != sessions {
		t.Errorf("with the known seed: got the height %d, want %d", got, sessions)
	}
	for seed := range mem.Hasher(20) {
		if got := heightWith(knownSeed + 1 + seed); got > 40 {
			t.Errorf("with the seed %d: got the height %d, want at most 40", knownSeed+1+seed, got)
		}
	}
}

func (t sessionTreap) height(root sessionSlot) int {
	if root == 0 {
		return 0
	}
	node := t.nodeCopy(root)
	return 1 + max(t.height(node.left), t.height(node.right))
}
