package fsm_test

import (
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// wantAlive checks which of the keys 1 to 9 are valid.
func wantAlive(t *testing.T, l *log, when, want string) {
	t.Helper()
	got := ""
	for n := 1; n < 10; n++ {
		if _, ok := l.m.SessionByKey(keyOf(n)); ok {
			got += fmt.Sprint(n)
		}
	}
	if got != want {
		t.Errorf("%s: the keys %s open a session, want %s", when, got, want)
	}
}

// However a session ends, exactly its delegated sessions end in the same entry.
func TestDelegated_EndsWithParent(t *testing.T) {
	t.Parallel()
	newLogin := trustedLogin(9, "ann")
	newLogin.Replaces = bytesOf(keyOf(1))
	limit := timers("default", 60_000, 0, 0)
	limit.MaxSessionsPerUser, limit.OnLimit = ptr(uint32(1)), oldest
	byFilter := &fsmpb.RevokeSessions{Ids: [][]byte{bytesOf(idOf(1))}, Caller: system()}
	elsewhere := &fsmpb.RevokeUserSessions{User: "ann", ExceptId: bytesOf(idOf(1)), Caller: system()}
	single := timers("default", 60_000, 0, 0)
	single.SingleSession = ptr(true)
	for name, c := range map[string]struct {
		commands []*fsmpb.Command
		left     string
	}{
		"logout":          {[]*fsmpb.Command{revokeKey(1)}, "45"},
		"by id":           {[]*fsmpb.Command{revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(1)), Caller: system()})}, "45"},
		"by user":         {[]*fsmpb.Command{revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: system()})}, "45"},
		"by filter":       {[]*fsmpb.Command{revokeMany(byFilter)}, "45"},
		"deleted user":    {[]*fsmpb.Command{deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()})}, "45"},
		"another login":   {[]*fsmpb.Command{create(newLogin)}, "459"},
		"single session":  {[]*fsmpb.Command{putPolicy(single), create(trustedLogin(9, "ann"))}, "459"},
		"evicted":         {[]*fsmpb.Command{putPolicy(limit), create(trustedLogin(9, "ann"))}, "459"},
		"program's own":   {[]*fsmpb.Command{revokeKey(2)}, "1345"},
		"everywhere else": {[]*fsmpb.Command{revokeUser(elsewhere)}, "145"},
	} {
		l := newLog(t, fsm.Options{})
		l.must(putPolicy(timers("default", 60_000, 0, 0)))
		l.must(putUser(account("ann", "")))
		l.apply(create(trustedLogin(1, "ann")), delegate(delegation(1, 2)), delegate(delegation(1, 3)))
		l.apply(create(trustedLogin(4, "bob")), delegate(delegation(4, 5)))
		wantAlive(t, l, name+", before", "12345")
		for i, r := range l.apply(c.commands...).Batches[0].Results {
			if codeOf(r) != "" {
				t.Fatalf("%s, command %d: %v", name, i, r)
			}
		}
		wantAlive(t, l, name, c.left)
		wantAlive(t, &log{m: restored(t, snapshotOf(t, l.m), fsm.Options{})}, name+", after a restore", c.left)
	}
}

// The delegated sessions of an expired parent are invalid, even while its removal is backlogged.
func TestDelegated_DoesNotOutliveParent(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{RemovalsPerEntry: 1})
	l.must(putPolicy(timers("default", 10_000, 0, 0)))
	l.apply(create(trustedLogin(1, "ann")), create(trustedLogin(2, "bob")), create(trustedLogin(4, "cid")))
	l.clock += 5000
	for n := range 5 { // one of them ends in the entry that is to end 2
		l.must(create(trustedLogin(20+n, "dan")))
	}
	made := l.must(delegate(delegation(2, 3))).GetSession() // a use of 2
	if made.DeadlineMs != l.clock+10_000 || made.IdleMs != 0 || made.User != "bob" || made.Label != "backup script" {
		t.Errorf("got %v; want a session that ends with its parent", made)
	}
	idle := delegation(2, 5)
	idle.IdleMs = ptr(int64(2000))
	l.must(delegate(idle))
	l.clock += 2100
	l.apply()
	wantAlive(t, l, "an idle timeout of its own is over", "1234")
	for range 3 {
		l.clock += 2500
		l.must(touch(3))
	}
	wantAlive(t, l, "a program is used", "23")
	l.clock += 900 // its parent is not
	l.ends = 1
	l.apply()
	wantAlive(t, l, "its parent's time is over", "")
	l.wantCode(touch(3), session.CodeUnauthenticated)
}

// Delegated sessions cause no evictions and are not rejected by limits.
func TestDelegated_NotCountedByLimits(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	policy := timers("default", 10_000, 0, 0)
	policy.MaxSessionsPerUser, policy.MaxSessions, policy.OnLimit = ptr(uint32(2)), ptr(uint32(3)), oldest
	policy.MaxSessionsPerAddress = ptr(uint32(2))
	l.must(putPolicy(policy))
	first := trustedLogin(1, "ann")
	first.Address = goldenAddress(1)
	l.must(create(first))
	for n := range contract.MaxDelegatedSessions {
		c := delegation(1, 100+n)
		c.Address = goldenAddress(1)
		l.must(delegate(c))
	}
	l.wantCode(delegate(delegation(1, 99)), session.CodeSessionLimit)
	second := trustedLogin(2, "ann")
	second.Address = goldenAddress(1)
	l.must(create(second))
	l.must(create(trustedLogin(3, "bob")))
	wantAlive(t, l, "within the limits", "123")
	l.clock++
	l.must(create(trustedLogin(4, "cid")))
	wantAlive(t, l, "beyond a limit", "234")
	if n := l.m.Stats().Sessions; n != 3 {
		t.Errorf("%d sessions are recorded, want 3: programs have stayed", n)
	}
}

// A delegated session inherits its parent's rights and restrictions.
func TestDelegated_InheritsParentRights(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	policy := timers("default", 10_000, 0, 0)
	policy.PermanentAllowed = ptr(true)
	l.must(putPolicy(policy))
	version := l.must(putUser(account("ann", "$hash", admin))).GetVersion()
	byPassword := &fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(1)), Id: bytesOf(idOf(1)), User: "ann", UserVersion: version, Address: goldenAddress(1),
		BindAddress: true, Permanent: true,
	}
	l.must(create(byPassword))
	l.wantCode(delegate(delegation(1, 2)), session.CodeUnauthenticated) // from elsewhere
	at := func(n byte, made int) *fsmpb.DelegateSession {
		c := delegation(1, made)
		c.Address = goldenAddress(n)
		return c
	}
	idle := at(1, 2)
	idle.IdleMs = ptr(int64(5000))
	l.wantCode(delegate(idle), session.CodeConflict) // its parent is permanent, and so is it
	l.clock += 5000
	made := l.must(delegate(at(1, 2))).GetSession()
	if !made.Permanent || made.BindAddress != fsmpb.AddressBinding_ADDRESS_BINDING_STRICT || made.AuthMs != start ||
		len(made.Roles) != 1 || made.Roles[0] != admin {
		t.Errorf("got %v", made)
	}
	l.wantCode(touch(2), session.CodeUnauthenticated)
	l.wantCode(delegate(delegation(2, 3)), session.CodeUnauthenticated)
	again := delegation(2, 3)
	again.Address = goldenAddress(1)
	l.wantCode(delegate(again), session.CodeForbidden)
	proof := rotationRequest(2, 3)
	proof.Address, proof.Reauthentication = goldenAddress(1), &fsmpb.Reauthentication{UserVersion: version}
	l.wantCode(rotate(proof), session.CodeForbidden)
	l.must(putUser(account("root", "$hash", admin)))
	l.must(putUser(&fsmpb.PutUser{
		Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{plain}}, Caller: system(),
	}))
	if r, _ := l.m.SessionByKey(keyOf(2)); len(r.Roles) != 1 || r.Roles[0] != session.RoleUser {
		t.Errorf("its user is no admin any more, and it has %v", r.Roles)
	}
}

// No limit counts a delegated session, so revoking one frees no capacity for a login.
func TestDelegated_RevocationFreesNoCapacity(t *testing.T) {
	t.Parallel()
	for _, limit := range []func(p *fsmpb.PutPolicy){
		func(p *fsmpb.PutPolicy) { p.MaxSessionsPerUser = ptr(uint32(1)) },
		func(p *fsmpb.PutPolicy) { p.MaxSessions = ptr(uint32(1)) },
	} {
		l := newLog(t, fsm.Options{})
		policy := timers("default", 60_000, 0, 0)
		limit(policy)
		l.must(putPolicy(policy))
		l.apply(create(trustedLogin(1, "ann")), delegate(delegation(1, 2)))
		ends, replaces := trustedLogin(3, "ann"), trustedLogin(3, "ann")
		ends.RevokeId, replaces.Replaces = bytesOf(idOf(2)), bytesOf(keyOf(2))
		l.wantCode(create(ends), session.CodeSessionLimit)
		l.wantCode(create(replaces), session.CodeSessionLimit)
		wantAlive(t, l, "after both", "12")
	}
}

func TestDelegated_ExemptFromRevocationTakesNoPlaceAtLimit(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	policy := timers("default", 60_000, 0, 0)
	policy.MaxSessions, policy.OnLimit = ptr(uint32(1)), fsmpb.OnLimit_ON_LIMIT_REJECT
	l.must(putPolicy(policy))
	l.must(create(trustedLogin(1, "ann")))
	l.must(delegate(delegation(1, 2)))
	l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "ann", ExceptId: bytesOf(idOf(2)), Caller: system()}))
	l.must(create(trustedLogin(3, "bob")))
}

func TestHandoff_EmbeddedOnesEndNoPendingCode(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(directoryLoginAtSite(1))
	handoff := func(n int, embedded bool) *fsmpb.Command {
		c := delegation(1, n)
		c.Label, c.Site, c.Embedded = "", "shop.example", embedded
		return delegate(c)
	}
	for n := range contract.MaxDelegatedSessions {
		l.must(handoff(100+n, true))
	}
	l.must(handoff(2, false))
	for n := range contract.MaxDelegatedSessions {
		l.wantCode(handoff(200+n, true), session.CodeSessionLimit)
	}
	wantAlive(t, l, "after the embedded hand-offs", "12")
}
