package fsm_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// loginWithDelegations creates n sessions of one provider identity, each with that many delegated ones.
func (l *log) loginWithDelegations(n, delegated int) (parents []session.ID) {
	for i := range n {
		parent := 1 + i*(1+delegated)
		c := trustedLogin(parent, "ann")
		c.SubjectHash = identityOf(1)
		l.must(create(c))
		for child := range delegated {
			l.must(delegate(delegation(parent, parent+1+child)))
		}
		parents = append(parents, idOf(parent))
	}
	return parents
}

func revokeIDs(ids []session.ID) *fsmpb.Command {
	c := &fsmpb.RevokeSessions{Caller: system()}
	for _, id := range ids {
		c.Ids = append(c.Ids, bytesOf(id))
	}
	return revokeMany(c)
}

func TestExtraWork_IsProportionalToRemovedSessions(t *testing.T) {
	t.Parallel()
	const newKey = 100_000
	first, firstKey := bytesOf(idOf(1)), bytesOf(keyOf(1))
	login := func(change func(*fsmpb.CreateSession)) *fsmpb.Command {
		c := trustedLogin(newKey, "ann")
		change(c)
		return create(c)
	}
	single, limited := timers("default", 60_000, 0, 0), timers("default", 60_000, 0, 0)
	single.SingleSession = ptr(true)
	limited.MaxSessionsPerUser, limited.OnLimit = ptr(uint32(1)), oldest
	rotation := rotationRequest(1, newKey)
	for name, c := range map[string]struct {
		before  *fsmpb.Command // may be nil
		command *fsmpb.Command
	}{
		"logout":         {nil, revokeKey(1)},
		"by id":          {nil, revoke(&fsmpb.RevokeSession{Id: first, Caller: system()})},
		"by filter":      {nil, revokeIDs([]session.ID{idOf(1)})},
		"by identity":    {nil, endIdentity(&fsmpb.RevokeIdentity{SubjectHash: identityOf(1), Caller: system()})},
		"replaced":       {nil, login(func(c *fsmpb.CreateSession) { c.Replaces = firstKey })},
		"chosen":         {nil, login(func(c *fsmpb.CreateSession) { c.RevokeId = first })},
		"single session": {putPolicy(single), create(trustedLogin(newKey, "ann"))},
		"evicted":        {putPolicy(limited), create(trustedLogin(newKey, "ann"))},
		"superseded key": {rotate(rotation), rotate(rotationRequest(1, newKey+1))},
		"superseded caller": {
			rotate(rotation), revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: &fsmpb.Caller{KeyHash: firstKey}}),
		},
	} {
		for delegated, want := range map[int]time.Duration{2: 0, 3: 40 * time.Microsecond, 64: 650 * time.Microsecond} {
			l := newLog(t, fsm.Options{})
			l.loginWithDelegations(1, delegated)
			if got := l.m.ExtraWork(create(trustedLogin(newKey, "ann"))); got != 0 {
				t.Errorf("a login that removes nothing: got %v", got)
			}
			if c.before != nil {
				l.must(c.before)
				l.clock += 50_000 // beyond the grace period of a rotation
			}
			if got := l.m.ExtraWork(c.command); got != want {
				t.Errorf("%s, %d delegated sessions: got %v, want %v", name, delegated, got, want)
			}
			l.apply(c.command)
			if _, found := l.m.SessionByKey(keyOf(2)); found {
				t.Errorf("%s: the command left a delegated session", name)
			}
		}
	}
}

// evictingLimits returns commands that each set one limit of n sessions, which users share.
func evictingLimits(n uint32) map[string]*fsmpb.Command {
	address, policy := timers("default", 60_000, 0, 0), timers("default", 60_000, 0, 0)
	address.MaxSessionsPerAddress, address.OnLimit = &n, oldest
	policy.MaxSessions, policy.OnLimit = &n, oldest
	return map[string]*fsmpb.Command{
		"address": putPolicy(address),
		"policy":  putPolicy(policy),
		"cluster": putLimits(&fsmpb.PutLimits{MaxSessions: &n, OnLimit: oldest, Caller: system()}),
	}
}

// mustWithExtraWork checks the estimate for a command, and applies it.
func (l *log) mustWithExtraWork(c *fsmpb.Command, want time.Duration) {
	l.t.Helper()
	if got := l.m.ExtraWork(c); got != want {
		l.t.Errorf("got the work %v, want %v", got, want)
	}
	l.must(c)
}

func TestExtraWork_CountsEvictionsBySharedLimits(t *testing.T) {
	t.Parallel()
	for name, limit := range evictingLimits(2) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(limit)
			l.must(create(at(1, trustedLogin(1, "ann"))))
			for child := range contract.MaxDelegatedSessions {
				l.must(delegate(delegation(1, 2+child)))
			}
			l.clock++
			l.mustWithExtraWork(create(at(1, trustedLogin(100, "bob"))), 0) // the limit has room
			replacement := at(1, trustedLogin(101, "bob"))
			replacement.Replaces = bytesOf(keyOf(100))
			l.mustWithExtraWork(create(replacement), 0)
			wantActive(l, 1, 65, 65)
			l.mustWithExtraWork(create(at(1, trustedLogin(102, "cy"))), 650*time.Microsecond)
			wantActive(l, 1, 65, 0)
			l.mustWithExtraWork(create(at(1, trustedLogin(103, "di"))), 0) // evicts an ordinary session
		})
	}
}

func TestExtraWork_CountsEvictionsByUserQuota(t *testing.T) {
	t.Parallel()
	for name, grow := range map[string]func(n int) *fsmpb.Command{
		"login":      func(n int) *fsmpb.Command { return create(trustedLogin(n, "ann")) },
		"delegation": func(n int) *fsmpb.Command { return delegate(delegation(100, n)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(reportMemory(smallNodeBytes, ""))
			logInAll(l, "ann", 1000, 1000)
			l.loginWithDelegations(1, contract.MaxDelegatedSessions)
			logInAll(l, "ann", 66, smallQuota-1)
			l.mustWithExtraWork(grow(1001), 0) // evicts an ordinary session
			wantActive(l, 1000, 1000, 0)
			l.mustWithExtraWork(grow(1002), 650*time.Microsecond)
			wantActive(l, 1, 65, 0)
		})
	}
}

func TestExtraWork_FollowsLimitOfIdentityRevocation(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.loginWithDelegations(20, contract.MaxDelegatedSessions)
	revocation := endIdentity(&fsmpb.RevokeIdentity{SubjectHash: identityOf(1), Caller: system()})
	got := l.m.ExtraWork(revocation)
	if r := l.must(revocation); !r.More || got != time.Duration(r.GetCount())*10*time.Microsecond {
		t.Errorf("got %v for the result %v", got, r)
	}
}

func TestRevocationBatchLen_CountsDelegatedSessions(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	parents := l.loginWithDelegations(10, 63)
	if got := l.m.RevocationBatchLen(parents); got != fsm.MaxRevokeIDs/64 {
		t.Errorf("got a batch of %d sessions with 63 delegated ones each, want %d", got, fsm.MaxRevokeIDs/64)
	}
	if got := l.m.RevocationBatchLen(make([]session.ID, 1000)); got != fsm.MaxRevokeIDs {
		t.Errorf("got a batch of %d unknown ids, want %d", got, fsm.MaxRevokeIDs)
	}
}

func BenchmarkRevokeSessions(b *testing.B) {
	l := newLog(b, fsm.Options{Events: true})
	var declared time.Duration
	for b.Loop() {
		b.StopTimer()
		revocation := revokeIDs(l.loginWithDelegations(fsm.MaxRevokeIDs, 0))
		declared = l.m.ExtraWork(revocation)
		b.StartTimer()
		l.must(revocation)
	}
	b.ReportMetric(float64(declared.Nanoseconds()), "declared-ns/op")
}

func TestExtraWork_CountsScanOfThrottleCounters(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	unlock := &fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{
		ResetAttempts: &fsmpb.ResetAttempts{User: "ann", UserHash: 1, Caller: system()},
	}}
	l.mustWithExtraWork(unlock, 0)
	for i := range 1000 { // at least two counters each
		l.must(try(fmt.Sprintf("10.%d.%d.1", i/250, i%250), uint32(i)))
	}
	for _, c := range []*fsmpb.Command{
		unlock,
		{Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{Name: "ann", ResetAttempts: new(uint32(1))}}},
		{Kind: &fsmpb.Command_SetPasswordByLink{SetPasswordByLink: &fsmpb.SetPasswordByLink{User: "ann", UserHash: 1}}},
	} {
		if got, want := l.m.ExtraWork(c), 80*time.Microsecond; got < want {
			t.Errorf("%v: got %v, want at least %v", c, got, want)
		}
	}
	if got := l.m.ExtraWork(&fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{}}}); got != 0 {
		t.Errorf("a change without a reset: got %v, want 0", got)
	}
}

func TestExtraWork_CountsCopiesOfLargePreferences(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	set := func(name string, size int) *fsmpb.Command {
		return &fsmpb.Command{Kind: &fsmpb.Command_PatchPreferences{PatchPreferences: &fsmpb.PatchPreferences{
			KeyHash: bytesOf(keyOf(1)), MaxAttributesBytes: contract.MaxAttributesBytes,
			Changes: []*fsmpb.AttributeChange{{Name: name, Value: bytes.Repeat([]byte("1"), size)}},
		}}}
	}
	l.mustWithExtraWork(set("large", 60_000), 0) // the command's own bytes are charged
	l.mustWithExtraWork(set("small", 1), 210*time.Microsecond)
}
