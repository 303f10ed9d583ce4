package fsm_test

import (
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

func TestPolicy_CreateMergeDelete(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	if got := l.m.Policies(); len(got) != 0 {
		t.Fatalf("policies from nowhere: %+v", got)
	}
	r := l.must(create(trustedLogin(1, "ann"))).GetSession()
	if r.IdleMs != policyfield.DefaultIdleTimeout.Milliseconds() {
		t.Fatalf("before a policy is stored: %v", r)
	}
	web := timers("web", 60_000, 0, -1)
	web.Mode = fsmpb.PutPolicy_MODE_CREATE
	v := l.must(putPolicy(web)).GetVersion()
	l.wantCode(putPolicy(web), codeExists)
	first := timers("default", 60_000, 0, -1)
	first.Mode = fsmpb.PutPolicy_MODE_CREATE
	l.must(putPolicy(first)) // it was not stored yet
	l.wantCode(putPolicy(first), codeExists)
	merge := &fsmpb.PutPolicy{
		Name:            "web",
		Mode:            fsmpb.PutPolicy_MODE_MERGE,
		AbsoluteMs:      ptr(int64(7000_000)),
		ExpectedVersion: &v,
		Caller:          system(),
	}
	l.must(putPolicy(merge))
	l.wantCode(putPolicy(merge), codeVersion)
	p, _ := l.m.Policy("web")
	if p.IdleTimeout.Milliseconds() != 60_000 || p.AbsoluteLifetime.Milliseconds() != 7000_000 ||
		p.TouchWindow != session.TouchWindowAuto {
		t.Fatalf("merged: %+v", p)
	}
	c := trustedLogin(2, "ann")
	c.Policy = "web"
	l.must(create(c))
	deleted := deletePolicy(&fsmpb.DeletePolicy{Name: "web", Caller: system()})
	l.wantCode(deleted, codeConflict)
	l.must(revokeKey(2))
	l.must(
		putUser(
			&fsmpb.PutUser{
				Name:     "bob",
				Mode:     fsmpb.PutUser_MODE_CREATE,
				Policies: &fsmpb.NameList{Names: []string{"web"}},
				Caller:   system(),
			},
		),
	)
	l.wantCode(deleted, codeConflict)
	l.must(deleteUser(&fsmpb.DeleteUser{Name: "bob", Caller: system()}))
	l.must(deleted)
	if got := l.m.Policies(); len(got) != 1 || got[0].Name != "default" {
		t.Fatalf("left: %+v", got)
	}
}

func TestPolicy_CountIsBounded(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for i := range contract.MaxPolicies - 1 {
		l.must(putPolicy(timers(fmt.Sprintf("p%d", i), 1000, 0, 0)))
	}
	l.wantCode(putPolicy(timers("one-more", 1000, 0, 0)), codeTooLarge)
	c := trustedLogin(1, "ann")
	c.Policy = "p254"
	l.must(create(c))
	m := restored(t, snapshotOf(t, l.m), fsm.Options{})
	if r, ok := m.SessionByKey(keyOf(1)); !ok || r.Policy != "p254" {
		t.Fatalf("restored %+v", r)
	}
}
