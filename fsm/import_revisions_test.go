package fsm_test

import (
	"bytes"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func revisionsOf(policy string, n int) *fsmpb.StoredRevisions {
	p := &fsmpb.StoredRevisions{Policy: policy}
	for i := range n {
		p.Lifetimes = append(p.Lifetimes, &fsmpb.StoredLifetime{UntilMs: start - 1000 + int64(i),
			LifetimeMs: 1000 + int64(i)})
	}
	return p
}

// TestImportRevisionsJudges: what no log can have made, and what is recorded already and is another one.
func TestImportRevisionsJudges(t *testing.T) {
	t.Parallel()
	of := func(lifetimes ...*fsmpb.StoredLifetime) []*fsmpb.StoredRevisions {
		return []*fsmpb.StoredRevisions{{Policy: "default", Lifetimes: lifetimes}}
	}
	nothing := func(n int) (lifetimes []*fsmpb.StoredLifetime) {
		for range n {
			lifetimes = append(lifetimes, &fsmpb.StoredLifetime{})
		}
		return lifetimes
	}
	for name, c := range map[string]struct {
		history []*fsmpb.StoredRevisions
		code    session.Code
		field   string
		count   uint64
	}{
		"none":          {nil, codeOK, "", 0},
		"says nothing":  {of(nothing(256)...), codeOK, "", 0},
		"says too much": {of(nothing(257)...), codeTooLarge, "revisions", 0},
		"of no policy":  {[]*fsmpb.StoredRevisions{revisionsOf("web", 1)}, codeInvalid, "revisions", 0},
		"twice": {
			[]*fsmpb.StoredRevisions{revisionsOf("default", 1), revisionsOf("default", 1)}, codeInvalid, "revisions", 0},
		"of just now": {of(&fsmpb.StoredLifetime{UntilMs: start + 60_000, LifetimeMs: 1000}), codeOK, "", 1},
		"of the future": {of(&fsmpb.StoredLifetime{UntilMs: start + 60_001, LifetimeMs: 1000}), codeInvalid, "until_ms",
			0},
		"before all time": {of(&fsmpb.StoredLifetime{UntilMs: -1, LifetimeMs: 1000}), codeInvalid, "revisions", 0},
		"without end":     {of(&fsmpb.StoredLifetime{LifetimeMs: 1 << 60}), codeInvalid, "revisions", 0},
		"negative":        {of(&fsmpb.StoredLifetime{LifetimeMs: -1}), codeInvalid, "revisions", 0},
		"most":            {[]*fsmpb.StoredRevisions{revisionsOf("default", 64)}, codeOK, "", 1},
		"more":            {[]*fsmpb.StoredRevisions{revisionsOf("default", 65)}, codeTooLarge, "revisions", 0},
		"half of it is bad": {
			[]*fsmpb.StoredRevisions{revisionsOf("default", 2), revisionsOf("web", 1)}, codeInvalid, "revisions", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(beginImport(smallImport("home")))
			command := importRevisions(&fsmpb.ImportRevisions{Origin: "home", Policies: c.history})
			if c.code != codeOK {
				wantRefusal(l, command, c.code, c.field)
				return
			}
			for _, want := range []uint64{c.count, 0} {
				if r := l.must(command); r.GetCount() != want {
					t.Errorf("the past of %d policies is recorded, want %d", r.GetCount(), want)
				}
			}
			snapshot := snapshotOf(t, l.m)
			if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
				t.Error("the restored state is another")
			}
			if c.count > 0 {
				wantRefusal(
					l,
					importRevisions(&fsmpb.ImportRevisions{
						Origin: "home", Policies: []*fsmpb.StoredRevisions{revisionsOf("default", 3)},
					}),
					codeConflict,
					"revisions",
				)
			}
		})
	}
}

// TestPolicyHistoryComesBeforeSessions: after them it is passed over or refused, and so it never ends one that was
// recorded as living.
func TestPolicyHistoryComesBeforeSessions(t *testing.T) {
	t.Parallel()
	l := filling(t, fsm.Options{})
	history := importRevisions(&fsmpb.ImportRevisions{
		Origin: "home", Policies: []*fsmpb.StoredRevisions{revisionsOf("default", 2)},
	})
	wantRefusal(l, importRevisions(&fsmpb.ImportRevisions{Origin: "elsewhere"}), codeConflict, "origin")
	l.must(history)
	l.must(sessionsOf(moved(1)))
	l.must(history)
	other := filling(t, fsm.Options{})
	other.must(sessionsOf(moved(1)))
	wantRefusal(other, history, codeConflict, "sessions")
}
