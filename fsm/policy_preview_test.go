package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// Over random histories and changes, the sessions predicted to expire at once are those that the next entries remove,
// and the preview changes nothing.
func TestPreviewPolicy_MatchesChange(t *testing.T) {
	t.Parallel()
	ended, sooner := 0, 0
	for seed := range uint64(10) {
		h := newHistory(7000 + seed)
		l := newLog(t, fsm.Options{HashSeed: seed})
		for _, name := range historyPolicies {
			l.must(putPolicy(timers(name, 1_800_000, 0, -1)))
		}
		for range 150 {
			l.clock += h.advance()
			l.apply(h.entry()...)
		}
		for _, p := range l.m.Policies() {
			before := deadlines(l.m, p.Name)
			change := p
			change.TouchWindow = session.TouchWindowAuto
			change.IdleTimeout = time.Duration(1+h.IntN(30)) * time.Second
			change.AbsoluteLifetime = time.Duration(h.IntN(3)*(1+h.IntN(60))) * time.Second
			change.InactivityTimeout = 0
			got, err := l.m.PreviewPolicy(change, 0, func() bool { return true })
			if err != nil {
				t.Fatal(err)
			}
			if again := deadlines(l.m, p.Name); fmt.Sprint(again) != fmt.Sprint(before) {
				t.Fatalf("seed %d: the preview of %s has changed deadlines", seed, p.Name)
			}
			l.must(putPolicy(timers(p.Name, change.IdleTimeout.Milliseconds(), change.AbsoluteLifetime.Milliseconds(), -1)))
			after := deadlines(l.m, p.Name)
			want := fsm.PolicyEffect{Sessions: len(before)}
			for id, end := range before {
				next, lives := after[id]
				switch {
				case !lives:
					want.EndNow++
				case next != 0 && (end == 0 || next < end):
					want.EndSooner++
				}
			}
			if got != want {
				t.Fatalf("seed %d, %s: previewed %+v, and it came to %+v", seed, p.Name, got, want)
			}
			ended, sooner = ended+got.EndNow, sooner+got.EndSooner
		}
	}
	if ended == 0 || sooner == 0 {
		t.Fatalf("no change ended a session (%d), or none sooner (%d)", ended, sooner)
	}
}

// deadlines returns the deadlines of a policy's active sessions; 0 = never.
func deadlines(m *fsm.Machine, policy string) map[session.ID]int64 {
	out := map[session.ID]int64{}
	for _, permanent := range []bool{false, true} {
		for after, done := uint64(0), false; !done; {
			var part []fsm.SessionRecord
			part, after, done = m.ListClusterSessions(
				session.Filter{Policy: policy, Permanent: permanent}, after, 0, session.MaxPageSize, fsm.MaxScan)
			for _, r := range part {
				out[r.ID] = r.DeadlineMS
			}
		}
	}
	return out
}

func TestPreviewPolicy_RejectsRemovalOfLastTimeout(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("web", 1_800_000, 0, 0)))
	p, _ := l.m.Policy("web")
	p.IdleTimeout = 0
	if _, err := l.m.PreviewPolicy(p, l.clock, func() bool { return true }); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("got %v, want the rejection that the change would get", err)
	}
}
