package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const wikiAudience = "site:wiki.example"

func providerLoginAtSite(n int, user string) *fsmpb.CreateSession {
	c := providerLogin(n, user)
	c.Audience, c.External.Pin.Subject, c.SubjectHash = wikiAudience, user, identityOf(175)
	return c
}

func directoryLoginAtSite(n int, groups ...string) *fsmpb.Command {
	c := directoryLoginAt(n, "ada", 0)
	c.GetCreateSession().Audience = wikiAudience
	c.GetCreateSession().External.Claims = &fsmpb.Claims{Groups: groups, ExpiryMs: start + 600_000}
	return c
}

func createSiteKey(creator, n int) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_CreateSiteKey{CreateSiteKey: &fsmpb.CreateSiteKey{
		Caller:  &fsmpb.Caller{KeyHash: bytesOf(keyOf(creator))},
		KeyHash: bytesOf(keyOf(n)), Id: bytesOf(idOf(n)), Site: "wiki.example", Label: "git",
	}}}
}

func TestSiteKey_OnlyFromLoginInBrowser(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	trusted := trustedLogin(1, "ada")
	trusted.Audience = wikiAudience
	l.must(create(trusted))
	l.must(directoryLoginAt(2, "ada", 0))
	l.must(directoryLoginAtSite(3))
	l.must(delegate(delegation(3, 4)))
	l.must(createSiteKey(3, 5))
	for _, creator := range []int{1, 2, 4, 5} {
		l.wantCode(createSiteKey(creator, 6), session.CodeForbidden)
	}
	for n := 1; n < contract.MaxSiteKeys; n++ {
		l.must(createSiteKey(3, 10+n))
	}
	l.wantCode(createSiteKey(3, 6), session.CodeForbidden)
}

func TestSiteKey_FollowsDirectoryLoginsAfterRestore(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	empty := l.m.MemoryBytes()
	l.must(directoryLoginAtSite(1, "finance"))
	l.must(createSiteKey(1, 2))
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.clock += 1000
	l.must(directoryLoginAtSite(3, "hr"))
	key, _ := l.m.SessionByID(idOf(2))
	if want := l.clock + contract.SiteKeyGrace.Milliseconds(); key.GroupsExpiryMS != want ||
		len(key.Info.Groups) != 1 || key.Info.Groups[0] != "hr" {
		t.Errorf("got %+v, want the group hr until %d", key, want)
	}
	revoke := &fsmpb.RevokeUserSessions{User: "ada", Caller: system()}
	l.must(&fsmpb.Command{Kind: &fsmpb.Command_RevokeUserSessions{RevokeUserSessions: revoke}})
	l.apply()
	if got := l.m.MemoryBytes(); got != empty {
		t.Errorf("got %d bytes, want %d", got, empty)
	}
}

func TestSiteKey_CountsTowardsUserQuota(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	limits := &fsmpb.PutLimits{MaxUserBytes: new(contract.MinUserBytes), Caller: system()}
	l.must(&fsmpb.Command{Kind: &fsmpb.Command_PutLimits{PutLimits: limits}})
	policy := &fsmpb.PutPolicy{
		Name: session.DefaultPolicyName, Mode: fsmpb.PutPolicy_MODE_MERGE, PermanentAllowed: new(true), Caller: system(),
	}
	l.must(&fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: policy}})
	l.must(directoryLoginAtSite(1))
	for n := range int(contract.MinUserBytes>>10) - 1 {
		permanent := trustedLogin(10+n, "ada")
		permanent.Permanent = true
		l.must(create(permanent))
	}
	l.must(createSiteKey(1, 2))
	l.wantCode(createSiteKey(1, 3), session.CodeSessionLimit)
}

func TestSiteKey_NotFromProviderSessionWithoutRequiredFactor(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(providerLoginAtSite(1, "ada")))
	l.must(createSiteKey(1, 2))
	policy := &fsmpb.PutPolicy{
		Name: session.DefaultPolicyName, Mode: fsmpb.PutPolicy_MODE_MERGE, SecondFactorRequired: new(true), Caller: system(),
	}
	l.must(&fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: policy}})
	l.wantCode(createSiteKey(1, 3), session.CodeForbidden)
}

// No snapshot could be loaded with the resulting session.
func TestSiteKey_CannotReauthenticateOrDelegate(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(directoryLoginAtSite(1))
	l.must(createSiteKey(1, 2))
	l.wantCode(delegate(delegation(2, 3)), session.CodeForbidden)
	reauthentication := rotationRequest(2, 4)
	reauthentication.Reauthentication = &fsmpb.Reauthentication{External: true}
	l.wantCode(rotate(reauthentication), session.CodeForbidden)
}
