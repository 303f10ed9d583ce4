package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A logout revokes a bounded number of sessions per entry, and its token is consumed with the last one.
func TestIdentityLogout_ManySessions(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for n := range fsm.MaxIdentityRevocations + 3 {
		c := trustedLogin(n, "ann")
		c.SubjectHash = identityOf(1)
		l.must(create(c))
	}
	c := &fsmpb.RevokeIdentity{
		SubjectHash: identityOf(1), TokenHash: identityOf(2), TokenExpiryMs: l.clock + 1000, Caller: system(),
	}
	if r := l.must(endIdentity(c)); r.GetCount() != fsm.MaxIdentityRevocations || !r.More {
		t.Errorf("got %v", r)
	}
	if r := l.must(endIdentity(c)); r.GetCount() != 3 || r.More {
		t.Errorf("got %v", r)
	}
	l.wantCode(endIdentity(c), session.CodeExists)
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.wantCode(endIdentity(c), session.CodeExists)
	l.clock += 1000
	l.wantCode(endIdentity(c), session.CodeInvalid) // it has expired and been pruned
}

func TestIdentityLogout_FullTableRejectsNoLogout(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	logout := func(token int) *fsmpb.Command {
		return endIdentity(&fsmpb.RevokeIdentity{
			SubjectHash: identityOf(1), TokenHash: bytesOf(idOf(token)), TokenExpiryMs: l.clock + 1000 + int64(token),
			Caller: system(),
		})
	}
	tokens := make([]int, contract.MaxLogoutTokens)
	for i := range tokens {
		tokens[i] = i
	}
	l.applyEach(logout, tokens)
	l.must(logout(contract.MaxLogoutTokens + 1))
	l.wantCode(logout(2), session.CodeExists)
	l.wantCode(logout(contract.MaxLogoutTokens+1), session.CodeExists)
	l.must(logout(1)) // it expires first, and was evicted
}

func TestIdentityLogout_ManySessionsOfOnePolicyDelayNoOthers(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	logIn := func(service int) {
		c := s.loginBy(service)
		c.GetCreateSession().SubjectHash = identityOf(1)
		s.must(c)
	}
	for range fsm.MaxIdentityRevocations {
		logIn(greedyKey)
	}
	logIn(modestKey)
	logIn(modestKey)
	logout := endIdentity(&fsmpb.RevokeIdentity{SubjectHash: identityOf(1), Caller: system()})
	first := s.must(logout)
	if !first.More || s.opens(s.last) {
		t.Errorf("got %v, and the newest session is valid: %t", first, s.opens(s.last))
	}
	if second := s.must(logout); second.GetCount() != 2 || second.More {
		t.Errorf("got %v, want the last two sessions", second)
	}
}
