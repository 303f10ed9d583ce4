package fsm_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	fsmentry "github.com/hydrastore/hydrastore/fsm/internal/entry"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// Thousands of sessions of three policies, used and revoked at random, restored in between, end in the order (deadline,
// id).
func TestExpiry_OrderedByDeadlineAndID(t *testing.T) {
	t.Parallel()
	const sessions = 12_000
	random := rand.New(rand.NewPCG(7, 8))
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 60_000, 0, 0)))
	l.must(putPolicy(timers("both", 50_000, 70_000, 1000)))
	l.must(putPolicy(timers("age", 0, 65_000, 0)))
	policies := []string{"default", "both", "age"}
	for i := 0; i < sessions; i += 100 {
		var commands []*fsmpb.Command
		for j := range 100 {
			c := trustedLogin(i+j, "user")
			c.Policy = policies[random.IntN(3)]
			commands = append(commands, create(c))
		}
		for range 60 {
			commands = append(commands, touch(random.IntN(i+100)))
		}
		for range 20 {
			commands = append(commands, revokeKey(random.IntN(i+100)))
		}
		l.apply(commands...)
		l.clock += int64(random.IntN(3)) * 100
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{HashSeed: 5})
	// Lengthen all timers: unexpired sessions stay in order.
	l.must(putPolicy(timers("both", 55_000, 80_000, 2000)))
	type end struct {
		id       session.ID
		deadline int64
	}
	var want, got []end
	for i := range sessions {
		if r, ok := l.m.SessionByKey(keyOf(i)); ok {
			want = append(want, end{r.ID, r.DeadlineMS})
		}
	}
	slices.SortFunc(want, func(a, b end) int {
		return cmp.Or(cmp.Compare(a.deadline, b.deadline), bytes.Compare(a.id[:], b.id[:]))
	})
	for len(got) < len(want) {
		l.clock += int64(random.IntN(4000))
		applied := l.apply()
		if len(applied.Ended) > fsm.DefaultRemovalsPerEntry {
			t.Fatalf("one entry ended %d", len(applied.Ended))
		}
		for _, e := range applied.Ended {
			got = append(got, end{e.ID, e.DeadlineMS})
		}
		if next, ok := l.m.NextDeadlineMS(); ok != (len(got) < len(want)) || (ok && next != want[len(got)].deadline) {
			t.Fatalf("next deadline is %d", next)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatal("the sessions ended in another order")
	}
	if st := l.m.Stats(); st.Sessions != 0 || st.UsersWithoutAccount != 0 || st.Addresses != 0 || st.BlobBytes != 0 {
		t.Fatalf("something is left: %+v", st)
	}
}

// An entry removes as many sessions as its budget allows, up to the maximum. Entries without one use the default.
func TestExpiry_EntryBudget(t *testing.T) {
	t.Parallel()
	const sessions = fsmentry.MaxRemovals + 500
	l := newLog(t, fsm.Options{RemovalsPerEntry: 7})
	for first := 0; first < sessions; first += 500 {
		var commands []*fsmpb.Command
		for n := first; n < min(first+500, sessions); n++ {
			commands = append(commands, create(trustedLogin(n, fmt.Sprintf("user%d", n/100))))
		}
		l.apply(commands...)
	}
	l.clock += 24 * 3600_000
	for _, c := range []struct {
		budget uint32
		want   int
	}{{0, 7}, {1, 1}, {300, 300}, {fsmentry.MaxRemovals, fsmentry.MaxRemovals}, {300,
		sessions - 7 - 1 - 300 - fsmentry.MaxRemovals}, {300, 0}} {
		l.ends = c.budget
		if len(l.apply().Ended) != c.want {
			t.Errorf("an entry with budget %d left %d sessions, want it to remove %d", c.budget, l.m.Stats().Sessions, c.want)
		}
	}
}

func snapshotOf(t testing.TB, m *fsm.Machine) []byte {
	t.Helper()
	s := m.Snapshot()
	defer s.Release()
	var out bytes.Buffer
	n, err := s.WriteTo(&out)
	if err != nil || n != int64(out.Len()) {
		t.Fatalf("write snapshot: %d bytes of %d, %v", n, out.Len(), err)
	}
	return out.Bytes()
}

func restored(t testing.TB, snapshot []byte, o fsm.Options) *fsm.Machine {
	t.Helper()
	m := fsm.New(o)
	if err := m.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Fatal(err)
	}
	return m
}

// A history gives the same snapshot whether applied whole or restored from a snapshot at any point, for any hash seed.
func TestReplay_IsDeterministicFromAnySnapshot(t *testing.T) {
	t.Parallel()
	const entries = 120
	for seed := range uint64(testutil.Count(2, 6)) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			whole := newLog(t, fsm.Options{RemovalsPerEntry: 2, HashSeed: 1})
			h := newHistory(seed)
			cuts := [][]byte{snapshotOf(t, whole.m)}
			first := whole.index
			for range entries {
				whole.clock += h.advance()
				noteVersions(h, whole.apply(h.entry()...))
				cuts = append(cuts, snapshotOf(t, whole.m))
			}
			for cut, snapshot := range cuts {
				m := restored(t, snapshot, fsm.Options{RemovalsPerEntry: 2, HashSeed: seed * 77})
				for i := cut; i < entries; i++ {
					if _, err := m.Apply(first+uint64(i)+1, term, whole.entries[i]); err != nil {
						t.Fatal(err)
					}
					if (i == cut || i == entries-1 || h.chance(10)) && !bytes.Equal(snapshotOf(t, m), cuts[i+1]) {
						t.Fatalf("cut at %d: the state differs after entry %d", cut, i)
					}
				}
			}
		})
	}
}

// noteVersions passes the last assigned version to the history.
func noteVersions(h *history, applied *fsm.ApplyResult) {
	for _, b := range applied.Batches {
		for _, r := range b.Results {
			if a := r.GetAttempt(); a != nil {
				h.attempts = append(h.attempts[max(0, len(h.attempts)-20):], a)
			}
			if v := r.GetVersion(); int(v) == h.sealKeys+1 {
				h.sealKeys++ // it may be another kind of version, but an unknown key is useful too
			}
			if v := r.GetVersion(); v != 0 {
				h.last = v
			}
			if s := r.GetSession(); s != nil && h.chance(30) {
				h.last = s.AttributesVersion
			}
		}
	}
}

// Whether results are awaited affects only their payload.
func TestAwaited_AffectsOnlyPayload(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			result := newLog(t, fsm.Options{})
			quiet := fsm.New(fsm.Options{Awaited: func(of uint64, _ string, _ uint64) bool {
				if of != term {
					t.Errorf("called with term %d, want %d", of, term)
				}
				return false
			}})
			h := newHistory(seed)
			sessions := 0
			for range 200 {
				result.clock += h.advance()
				want := result.apply(h.entry()...)
				noteVersions(h, want)
				got, err := quiet.Apply(result.index, term, result.entries[len(result.entries)-1])
				if err != nil {
					t.Fatal(err)
				}
				for b := range want.Batches {
					for i, w := range want.Batches[b].Results {
						g := got.Batches[b].Results[i]
						if codeOf(g) != codeOf(w) || fieldOf(g) != fieldOf(w) || g.GetCount() != w.GetCount() ||
							g.GetVersion() != w.GetVersion() {
							t.Fatalf("entry %d, command %d: %v, want %v", result.index, i, g, w)
						}
						if g.GetSession() != nil {
							t.Fatalf("entry %d, command %d: session payload in an unawaited batch: %v", result.index, i, g)
						}
						if w.GetSession() != nil {
							sessions++
						}
					}
				}
			}
			if sessions == 0 {
				t.Error("the history has no result with a session: this test shows nothing")
			}
			if !bytes.Equal(snapshotOf(t, quiet), snapshotOf(t, result.m)) {
				t.Error("the states differ")
			}
		})
	}
}

// Options.Removed is called for every removed session, whatever the cause, and for no other.
func TestRemoved_ReportsEveryRemoval(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Count(3, 10)) {
		recorded, causes := map[session.ID]bool{}, map[fsm.SessionEndCause]int{}
		l, h := newLog(t,
			fsm.Options{RemovalsPerEntry: 2, Self: firstNode, Removed: func(id session.ID, cause fsm.SessionEndCause) {
				causes[cause]++
				if !recorded[id] {
					t.Errorf("seed %d: a session that is not there has gone", seed)
				}
				delete(recorded, id)
			}}), newHistory(seed)
		purged := 0
		for range 1500 {
			l.clock += h.advance()
			for _, command := range h.entry() {
				if c := command.GetCreateSession(); c != nil && len(c.Id) == len(session.ID{}) {
					// Record the id before knowing whether the session is created. The history reuses ids: the earlier session may be
					// removed in the entry that creates the new one.
					id := session.ID(c.Id)
					was := recorded[id]
					recorded[id] = true
					switch r := l.do(command); {
					case r.GetSession() != nil && !r.Repeated:
						recorded[id] = true
					case !was:
						delete(recorded, id)
					}
					continue
				}
				made := candidateIDs(command, recorded)
				before := len(recorded)
				l.do(command)
				purged += before - len(recorded)
				for _, id := range made {
					if _, there := l.m.SessionByID(id); !there {
						delete(recorded, id)
					}
				}
			}
			if st := l.m.Stats(); st.Sessions != len(recorded) {
				t.Fatalf("seed %d: %d sessions are recorded, %d have not gone", seed, st.Sessions, len(recorded))
			}
		}
		if purged == 0 {
			t.Errorf("seed %d: none has gone", seed)
		}
		if causes[fsm.CauseLogout] == 0 || causes[fsm.CauseIdle] == 0 || causes[0] > 0 {
			t.Errorf("seed %d: the causes are %v; want logouts and timeouts among them", seed, causes)
		}
	}
}

// candidateIDs records and returns the ids of the application or delegated sessions that a command may create, since
// the same command may remove one. The caller checks afterwards which exist.
func candidateIDs(command *fsmpb.Command, recorded map[session.ID]bool) (made []session.ID) {
	ids := [][]byte{command.GetPutApplication().GetKey().GetId(), command.GetDelegateSession().GetId()}
	for _, tx := range command.GetTransact().GetTransactions() {
		ids = append(ids, bytesOf(firstID(tx)))
	}
	for _, b := range ids {
		if len(b) == len(session.ID{}) && !recorded[session.ID(b)] {
			recorded[session.ID(b)] = true
			made = append(made, session.ID(b))
		}
	}
	return made
}
