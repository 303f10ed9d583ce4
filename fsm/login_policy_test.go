package fsm_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Users log in under their own policies; services and admins may choose any.
func TestLogin_ChoosesPolicy(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("web", 60_000, 0, 0)))
	l.must(putPolicy(timers("app", 60_000, 0, 0)))
	for _, preset := range contract.Presets() {
		l.must(putPolicy(timers(preset.Name, 60_000, 0, 0)))
	}
	ann := account("ann", "hash")
	ann.Policies = &fsmpb.NameList{Names: []string{"web", "default"}}
	v := l.must(putUser(ann)).GetVersion()
	w := l.must(putUser(account("bob", "hash"))).GetVersion()
	as := func(n int, user string, version uint64, policy string) *fsmpb.Command {
		c := loginRequest(n, user, version)
		c.GetCreateSession().Policy = policy
		return c
	}
	for n, c := range []struct {
		command *fsmpb.Command
		want    string
	}{
		{as(0, "ann", v, ""), "web"}, {as(1, "ann", v, "default"), "default"}, {as(2, "ann", v, "app"), ""},
		{as(3, "bob", w, ""), "default"}, {as(4, "bob", w, "default"), "default"}, {as(5, "bob", w, "web"), ""},
		// A user without a policy list may use every protocol's policy.
		{as(10, "bob", w, contract.PresetNetX), "netx"}, {as(11, "bob", w, contract.PresetFairCom), "faircom"},
		{as(12, "bob", w, contract.PresetLiveJournalShort), "livejournal-short"},
		{as(13, "bob", w, contract.PresetLiveJournalLong), "livejournal-long"},
		{as(14, "bob", w, contract.PresetTokenizer), "tokenizer"}, {as(15, "bob", w, contract.PresetFlowTraq), "flowtraq"},
		{as(16, "bob", w, "high-value"), ""}, {as(17, "ann", v, contract.PresetNetX), ""},
	} {
		if c.want == "" {
			l.wantCode(c.command, codeForbidden)
			continue
		}
		if got := l.must(c.command).GetSession().Policy; got != c.want {
			t.Fatalf("%d: policy %q, want %q", n, got, c.want)
		}
	}
	chosen := trustedLogin(9, "bob")
	chosen.Policy = "app"
	l.must(create(chosen))
}

func TestPermanent_RequiresPolicyPermission(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	c := trustedLogin(1, "ann")
	c.Permanent = true
	if r := l.do(create(c)); codeOf(r) != codeForbidden || fieldOf(r) != "permanent" {
		t.Fatalf("got %v", r)
	}
	l.must(with(timers("keys", 5000, 0, 0), func(p *fsmpb.PutPolicy) { p.PermanentAllowed = ptr(true) }))
	c.Policy = "keys"
	l.must(create(c))
	l.wantCode(deletePolicy(&fsmpb.DeletePolicy{Name: "keys", Caller: system()}), codeConflict)
	if items, _, _ := l.m.ListSessions(session.Filter{}, 0, 0, 10, 100); len(items) != 0 {
		t.Fatalf("listed among the others: %+v", items)
	}
	if at, ok := l.m.NextDeadlineMS(); ok {
		t.Fatalf("something ends at %d", at)
	}
	// Withdrawing the permission does not affect existing sessions.
	l.must(merge("keys", func(p *fsmpb.PutPolicy) { p.PermanentAllowed = ptr(false) }))
	l.wantLive(1, true)
	l.must(revokeKey(1))
	l.must(deletePolicy(&fsmpb.DeletePolicy{Name: "keys", Caller: system()}))
}

func TestLogin_TellsServiceToNameItsPolicy(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	for policy, wantAdvice := range map[string]bool{"": true, serviceNames[greedyKey]: false} {
		login := s.loginBy(modestKey)
		login.GetCreateSession().Policy = policy
		got := s.do(login)
		hasAdvice := strings.Contains(got.GetRejection().GetMessage(), "name one of its own")
		if codeOf(got) != session.CodeForbidden || hasAdvice != wantAdvice {
			t.Errorf("policy %q: got %v, want forbidden; with the advice: %v", policy, got, wantAdvice)
		}
	}
}
