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
	"github.com/hydrastore/hydrastore/session"
)

// Thousands of sessions of three policies, used and revoked at random, restored in between, end in the order (deadline,
// id).
func TestSessionsEndInTheOrderOfDeadlineAndID(t *testing.T) {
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
			c := vouched(i+j, "user")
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
	// Longer for all: what was not due stays in order.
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
		if len(applied.Ended) > fsm.DefaultEndsPerEntry {
			t.Fatalf("one entry ended %d", len(applied.Ended))
		}
		for _, e := range applied.Ended {
			got = append(got, end{e.ID, e.DeadlineMS})
		}
		if next, ok := l.m.NextDeadlineMS(); ok != (len(got) < len(want)) || ok && next != want[len(got)].deadline {
			t.Fatalf("next deadline is %d", next)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatal("the sessions ended in another order")
	}
	if st := l.m.Stats(); st.Sessions != 0 || st.ShellUsers != 0 || st.Addresses != 0 || st.BlobBytes != 0 {
		t.Fatalf("something is left: %+v", st)
	}
}

// An entry ends as many sessions as it says, up to the limit of that; others as many as all nodes agree on.
func TestAnEntrySaysHowManyItEnds(t *testing.T) {
	t.Parallel()
	const sessions = fsm.MaxEndsOfEntry + 500
	l := newLog(t, fsm.Options{EndsPerEntry: 7})
	for first := 0; first < sessions; first += 500 {
		var commands []*fsmpb.Command
		for n := first; n < min(first+500, sessions); n++ {
			commands = append(commands, create(vouched(n, fmt.Sprintf("user%d", n/100))))
		}
		l.apply(commands...)
	}
	l.clock += 24 * 3600_000
	for _, c := range []struct {
		says uint32
		want int
	}{{0, 7}, {1, 1}, {300, 300}, {fsm.MaxEndsOfEntry, fsm.MaxEndsOfEntry}, {300,
		sessions - 7 - 1 - 300 - fsm.MaxEndsOfEntry}, {300, 0}} {
		if l.ends = c.says; len(l.apply().Ended) != c.want {
			t.Errorf("an entry that says %d left %d sessions, want it to end %d", c.says, l.m.Stats().Sessions, c.want)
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

// A history applied whole and the same history cut anywhere, with a snapshot between, give the same bytes, whatever
// the seed of the hash tables.
func TestReplayFromEveryCutGivesTheSameBytes(t *testing.T) {
	t.Parallel()
	const entries = 120
	for seed := range uint64(6) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			whole := newLog(t, fsm.Options{EndsPerEntry: 2, HashSeed: 1})
			h := newHistory(seed)
			cuts := [][]byte{snapshotOf(t, whole.m)}
			first := whole.index
			for range entries {
				whole.clock += h.advance()
				noteVersions(h, whole.apply(h.entry()...))
				cuts = append(cuts, snapshotOf(t, whole.m))
			}
			for cut, snapshot := range cuts {
				m := restored(t, snapshot, fsm.Options{EndsPerEntry: 2, HashSeed: seed * 77})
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

// noteVersions tells the history which version was given last.
func noteVersions(h *history, applied *fsm.Applied) {
	for _, b := range applied.Batches {
		for _, r := range b.Results {
			if a := r.GetAttempt(); a != nil {
				h.attempts = append(h.attempts[max(0, len(h.attempts)-20):], a)
			}
			if v := r.GetVersion(); int(v) == h.sealKeys+1 {
				h.sealKeys++ // perhaps only another version: an unknown key is of use, too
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

// Whether somebody waits for results changes nothing but their payload.
func TestUnawaitedBatchesGiveTheSameStateAndCodes(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			told := newLog(t, fsm.Options{})
			quiet := fsm.New(fsm.Options{Awaited: func(of uint64, _ string, _ uint64) bool {
				if of != term {
					t.Errorf("asked for term %d, want %d", of, term)
				}
				return false
			}})
			h := newHistory(seed)
			sessions := 0
			for range 200 {
				told.clock += h.advance()
				want := told.apply(h.entry()...)
				noteVersions(h, want)
				got, err := quiet.Apply(told.index, term, told.entries[len(told.entries)-1])
				if err != nil {
					t.Fatal(err)
				}
				for b := range want.Batches {
					for i, w := range want.Batches[b].Results {
						g := got.Batches[b].Results[i]
						if codeOf(g) != codeOf(w) || fieldOf(g) != fieldOf(w) || g.GetCount() != w.GetCount() ||
							g.GetVersion() != w.GetVersion() {
							t.Fatalf("entry %d, command %d: %v, want %v", told.index, i, g, w)
						}
						if g.GetSession() != nil {
							t.Fatalf("entry %d, command %d: a session that nobody waits for: %v", told.index, i, g)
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
			if !bytes.Equal(snapshotOf(t, quiet), snapshotOf(t, told.m)) {
				t.Error("the states differ")
			}
		})
	}
}

// TestEverySessionThatGoesIsTold, by whatever cause, and no other.
func TestEverySessionThatGoesIsTold(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		recorded, causes := map[session.ID]bool{}, map[fsm.Cause]int{}
		l, h := newLog(t, fsm.Options{EndsPerEntry: 2, Self: firstNode, Removed: func(id session.ID, cause fsm.Cause) {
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
					// Recorded before it is known whether it is made. The history gives an id twice: the one before may go in the same
					// entry, and then the new one is there.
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
				made := madeOtherwise(command, recorded)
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
			t.Errorf("seed %d: the causes are %v; want log-outs and ends by time among them", seed, causes)
		}
	}
}

// madeOtherwise gives the ids of sessions that a command for an application or a program may make, and records them:
// one may go by the same command. Whoever has applied it looks which are there.
func madeOtherwise(command *fsmpb.Command, recorded map[session.ID]bool) (made []session.ID) {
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
