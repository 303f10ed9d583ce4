package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A node of smallNodeBytes has a budget of 16 MiB, and so a quota of smallQuota sessions for each user.
const smallNodeBytes, smallQuota = 256 << 20, 256

// logInAll creates the sessions first to last for a user.
func logInAll(l *log, user string, first, last int) {
	l.t.Helper()
	for n := first; n <= last; n++ {
		l.must(create(trustedLogin(n, user)))
	}
}

// wantActive checks how many of the keys first to last are valid.
func wantActive(l *log, first, last, want int) {
	l.t.Helper()
	got := 0
	for n := first; n <= last; n++ {
		if _, ok := l.m.SessionByKey(keyOf(n)); ok {
			got++
		}
	}
	if got != want {
		l.t.Errorf("%d of the keys %d to %d are valid, want %d", got, first, last, want)
	}
}

// fillAttributes returns the command that makes session n cost 16 KiB.
func fillAttributes(n int) *fsmpb.Command {
	c := &fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(n)), Caller: system()}
	for i := range 4 {
		value := fmt.Appendf(nil, "%q", strings.Repeat("x", 3800))
		c.Changes = append(c.Changes, &fsmpb.AttributeChange{Name: fmt.Sprint("a", i), Value: value})
	}
	return patch(c)
}

func TestUserQuota_EvictsOldestOfThatUser(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(reportMemory(smallNodeBytes, ""))
	l.must(create(trustedLogin(1000, "bob")))
	logInAll(l, "ann", 1, smallQuota)
	l.reinstall()
	ended := l.apply(create(trustedLogin(smallQuota+1, "ann"))).Ended
	if len(ended) != 1 || ended[0].ID != idOf(1) || ended[0].User != "ann" || ended[0].Cause != fsm.CauseQuota {
		t.Errorf("got %+v, want ann's first session with the cause quota", ended)
	}

	l.must(fillAttributes(2)) // the oldest session grows, and is spared
	wantActive(l, 2, 2, 1)
	wantActive(l, 3, 17, 0)
	wantActive(l, 18, smallQuota+1, smallQuota-16)

	l.must(revokeKey(2))
	logInAll(l, "ann", 301, 316)
	wantActive(l, 18, 316, smallQuota)
	wantActive(l, 1000, 1000, 1)
}

func TestUserQuota_CountsDelegatedSessions(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(reportMemory(smallNodeBytes, ""))
	next := 1
	for range 20 {
		parent := next
		l.must(create(trustedLogin(parent, "ann")))
		for next++; next <= parent+contract.MaxDelegatedSessions; next++ {
			d := delegation(parent, next)
			d.UserAgent = strings.Repeat("x", contract.MaxUserAgentBytes)
			l.must(delegate(d))
		}
		wantActive(l, parent, next, 1+contract.MaxDelegatedSessions)
		if got := l.m.MemoryBytes(); got > contract.MinUserBytes {
			t.Fatalf("one user holds %d bytes", got)
		}
	}
}

// largeTokens make a session cost 16 KiB.
var largeTokens = make([]byte, 15<<10)

func TestUserQuota_CountsTokens(t *testing.T) {
	t.Parallel()
	const sessions = 100
	small := func(n int) *fsmpb.Command { return create(providerLogin(n, "corp.ann")) }
	large := func(n int, shares bool) *fsmpb.Command {
		c := providerLogin(n, "corp.ann")
		c.External.Provider.Tokens, c.External.SharesTokens = largeTokens, shares
		return create(c)
	}
	renew := func(n int, shares bool) *fsmpb.Command {
		return revalidate(&fsmpb.RevalidateSession{
			Id: bytesOf(idOf(n)), DueMs: start + 300_000, SharesTokens: shares,
			Provider: &fsmpb.ProviderSession{Tokens: largeTokens, DueMs: start + 400_000},
		})
	}
	for name, grow := range map[string]func(l *log){
		"logins": func(l *log) {
			for n := 1; n <= sessions; n++ {
				l.must(large(sessions+n, false))
			}
		},
		"revalidations": func(l *log) {
			for n := 1; n <= sessions; n++ {
				l.must(renew(n, false))
			}
		},
		"a login that shares them":        func(l *log) { l.must(large(sessions+1, true)) },
		"a revalidation that shares them": func(l *log) { l.must(renew(1, true)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(reportMemory(smallNodeBytes, ""))
			for n := 1; n <= sessions; n++ {
				l.must(small(n))
			}
			grow(l)
			if got := l.m.MemoryBytes(); got > contract.MinUserBytes*9/8 || got < contract.MinUserBytes*7/8 {
				t.Errorf("the user holds %d bytes, want about %d", got, contract.MinUserBytes)
			}
			for n := 1; n <= smallQuota; n++ { // the charge ends with the tokens
				l.must(small(1000 + n))
			}
			wantActive(l, 1001, 1000+smallQuota, smallQuota)
		})
	}
}

func TestUserQuota_SparesParentOfGrowingSession(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(reportMemory(smallNodeBytes, ""))
	l.must(create(trustedLogin(1, "ann")))
	for n := 2; n <= 40; n++ {
		l.must(delegate(delegation(1, n)))
		l.must(fillAttributes(n))
	}
	wantActive(l, 1, 1, 1)
	wantActive(l, 2, 40, smallQuota/16-1)
}

func permanentLoginOfAnn(n int) *fsmpb.Command {
	c := trustedLogin(n, "ann")
	c.Permanent = true
	return create(c)
}

// newLogAtPermanentQuota gives ann the permanent sessions 1 to smallQuota.
func newLogAtPermanentQuota(t testing.TB) *log {
	l := newLog(t, fsm.Options{})
	l.must(reportMemory(smallNodeBytes, ""))
	policy := timers("default", 60_000, 0, 0)
	policy.PermanentAllowed = ptr(true)
	l.must(putPolicy(policy))
	for n := 1; n <= smallQuota; n++ {
		l.must(permanentLoginOfAnn(n))
	}
	return l
}

func TestUserQuota_RevokedPermanentSessionsGiveWayAtOnce(t *testing.T) {
	t.Parallel()
	l := newLogAtPermanentQuota(t)
	others := &fsmpb.RevokeUserSessions{User: "ann", Permanent: true, ExceptId: bytesOf(idOf(1)), Caller: system()}
	l.apply(revokeUser(others), permanentLoginOfAnn(300))
	wantActive(l, 1, 300, 2)
}

// The search for victims has no charge, so it must take less than the 10 µs of a command.
func BenchmarkSearchAtPermanentQuota(b *testing.B) {
	l, login := newLogAtPermanentQuota(b), permanentLoginOfAnn(300)
	for b.Loop() {
		l.m.ExtraWork(login)
	}
}

func TestUserQuota_RejectsPermanentSessionsButNoLogin(t *testing.T) {
	t.Parallel()
	l := newLogAtPermanentQuota(t)
	for _, c := range []*fsmpb.Command{permanentLoginOfAnn(300), delegate(delegation(1, 300)), fillAttributes(1)} {
		l.wantField(c, session.CodeSessionLimit, "max_user_bytes")
	}
	l.must(create(trustedLogin(300, "ann")))
	wantActive(l, 1, 300, smallQuota+1)
}

func TestUserQuota_CanBeRaisedAndLowered(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(reportMemory(smallNodeBytes, ""))
	policy := timers("default", 60_000, 0, 0)
	policy.MaxSessionsPerUser = ptr(uint32(400))
	l.must(putPolicy(policy))
	logInAll(l, "ann", 1, 400)
	wantActive(l, 1, 400, 400)

	policy.MaxSessionsPerUser = ptr(uint32(0))
	l.must(putPolicy(policy))
	l.wantCode(putLimits(&fsmpb.PutLimits{MaxUserBytes: ptr(int64(1)), Caller: system()}), session.CodeInvalid)
	l.must(putLimits(&fsmpb.PutLimits{MaxUserBytes: ptr(int64(500 << 10)), Caller: system()}))
	l.reinstall()
	logInAll(l, "ann", 401, 510)
	wantActive(l, 1, 510, 500)

	l.must(putLimits(&fsmpb.PutLimits{MaxUserBytes: ptr(int64(0)), Caller: system()}))
	logInAll(l, "ann", 511, 520) // each evicts two
	wantActive(l, 1, 520, 490)
}

func TestUserQuota_IgnoresSessionKeys(t *testing.T) {
	t.Parallel()
	a := &shop{log: newLog(t, fsm.Options{}), name: "shop", ids: 100}
	shared := application("shop", 0)
	shared.Settings.Realm = session.ClusterRealm
	a.must(putApplication(shared))
	a.must(reportMemory(smallNodeBytes, ""))
	const run, first = 1100, 10_001 // longer than the search for a victim may be
	for n := 1; n <= 2*run; n++ {
		a.done(setText(n, "cart", "ann"))
		if n == run {
			logInAll(a.log, "ann", first, first)
		}
	}
	logInAll(a.log, "ann", first+1, first+smallQuota)
	wantActive(a.log, first+1, first+smallQuota, smallQuota)
	wantActive(a.log, first, first, 0)
	a.must(fillAttributes(first + 1))
	wantActive(a.log, first+2, first+16, 0)
	wantActive(a.log, first+1, first+smallQuota, smallQuota-15)
	a.wantText(1, "cart")
}

// fillWithUsers logs in new users with large attributes until the cluster rejects one.
func fillWithUsers(l *log) {
	l.t.Helper()
	for n := 1; ; n++ {
		if codeOf(l.do(create(trustedLogin(n, fmt.Sprint("user", n))))) == session.CodeOutOfMemory {
			return
		}
		if code := codeOf(l.do(fillAttributes(n))); code != "" && code != session.CodeOutOfMemory {
			l.t.Fatalf("got %s", code)
		}
	}
}

func TestMemoryBudget_UsersLeaveQuotasOfApplications(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.must(reportMemory(smallNodeBytes, ""))
	fillWithUsers(a.log)
	if shop, _ := a.m.Application("shop"); shop.Usage.QuotaBytes != 12<<20 {
		t.Errorf("the application has a quota of %d bytes, want 12 MiB", shop.Usage.QuotaBytes)
	}
	if got := a.m.UserMemoryUsage(); got < 0.99 {
		t.Errorf("got a usage of %v when logins are rejected", got)
	}
}

func TestMemoryBudget_RotationsLeaveQuotasOfApplications(t *testing.T) {
	t.Parallel()
	const admin, successors = 100_000, 200_000
	a := newShop(t, fsm.Options{})
	a.must(reportMemory(smallNodeBytes, ""))
	a.must(create(providerLogin(admin, "corp.root")))
	fillWithUsers(a.log)
	for n := 1; n <= 100; n++ {
		a.do(rotate(rotationRequest(n, successors+n)))
	}
	a.wantCode(rotate(rotationRequest(101, successors+101)), session.CodeOutOfMemory)
	if got := a.m.UserMemoryUsage(); got > 1.0001 {
		t.Errorf("rotations have raised the usage to %v", got)
	}
	a.must(rotate(rotationRequest(admin, successors+admin)))
}

func TestMemoryBudget_DevicesRenewKeysWithoutGrowing(t *testing.T) {
	t.Parallel()
	const bound, unbound = 100_000, 200_000
	a := newShop(t, fsm.Options{})
	a.must(reportMemory(smallNodeBytes, ""))
	a.must(devicePolicy(fsmpb.DeviceBinding_DEVICE_BINDING_OFFER))
	a.must(create(inPolicy(bound, "ann")))
	a.must(create(inPolicy(unbound, "bob")))
	a.must(bind(bindDevice(bound, bound+1)))
	a.must(byDevice(bound, bound+1, bound+2))
	fillWithUsers(a.log)
	for n := 1; codeOf(a.do(rotate(rotationRequest(n, unbound+n)))) == ""; n++ { // takes the last bytes
	}
	full := a.m.MemoryBytes()
	a.wantCode(bind(bindDevice(unbound, unbound-1)), session.CodeOutOfMemory)
	last := bound + 2
	for ; last < bound+contract.MaxRetiredKeys; last++ {
		a.must(byDevice(bound, last, last+1))
	}
	if got := a.m.MemoryBytes(); got > full {
		t.Errorf("renewals have added %d bytes", got-full)
	}
	for key, want := range map[int]bool{last: true, last - 1: true, bound: false} {
		if got := a.opens(key); got != want {
			t.Errorf("key %d opens the session: %v, want %v", key, got, want)
		}
	}
}

func newSmallShopInRealm(t *testing.T, realm string) *shop {
	t.Helper()
	a := &shop{log: newLog(t, fsm.Options{}), name: "shop", ids: 100}
	settings := application("shop", 0)
	settings.Settings.Realm = realm
	a.must(putApplication(settings))
	a.must(reportMemory(smallNodeBytes, ""))
	return a
}

func TestMemoryBudget_ApplicationPaysForNamesOfItsUsers(t *testing.T) {
	t.Parallel()
	for realm, prefix := range map[string]string{"": "shop/", session.ClusterRealm: ""} {
		a := newSmallShopInRealm(t, realm)
		before := a.m.UserMemoryUsage()
		for n := 1; n <= 100; n++ {
			a.done(setText(n, "cart", fmt.Sprintf("%s%0120d", prefix, n)))
		}
		if after := a.m.UserMemoryUsage(); after > before {
			t.Errorf("realm %q: the usage of the users' memory rose from %v to %v", realm, before, after)
		}
	}
}

func TestMemoryBudget_ScriptsHaveRoomWithinFullQuota(t *testing.T) {
	t.Parallel()
	a := newSmallShopInRealm(t, "")
	random := rand.NewChaCha8([32]byte{})
	text := make([]byte, 16<<10)
	for n := 1; ; n++ {
		random.Read(text)
		if a.exec(setText(n, string(text), "shop/ann")).Err != nil {
			break
		}
	}
	scripts := 0
	for a.exec(fsm.LoadScriptOperation(fmt.Sprintf("%040d", scripts), string(text))).Err == nil {
		scripts++
	}
	if scripts < 10 {
		t.Errorf("after its sessions got OOM, the application could load %d scripts of 16 KiB", scripts)
	}
	if shop, _ := a.m.Application("shop"); shop.Usage.MemoryBytes > shop.Usage.QuotaBytes {
		t.Errorf("the application holds %d bytes with a quota of %d", shop.Usage.MemoryBytes, shop.Usage.QuotaBytes)
	}
}

func TestMemoryBudget_ApplicationLendsUsersNoMemory(t *testing.T) {
	t.Parallel()
	for realm, prefix := range map[string]string{"": "shop/", session.ClusterRealm: ""} {
		a := newSmallShopInRealm(t, realm)
		a.must(putUser(account("ann", "a hash", fsmpb.Role_ROLE_USER)))
		a.must(create(trustedLogin(5000, "bob")))
		if got, want := a.m.UserMemoryBytes(), a.m.MemoryBytes(); got != want {
			t.Errorf("beside an empty application, users have %d of %d bytes", got, want)
		}
		before := a.m.UserMemoryUsage()
		wantUnchanged := func(step string) {
			t.Helper()
			if got := a.m.UserMemoryUsage(); got != before {
				t.Errorf("realm %q: %s changed the usage of the users' memory from %v to %v", realm, step, before, got)
			}
		}
		owners := []string{"", prefix + "ann", prefix + "bob", prefix + "eve"}
		for n := 1; n <= 100; n++ {
			a.done(setText(n, "cart", owners[n%len(owners)]))
			a.done(operation("expire", sessionKey(n), fmt.Sprint(n*n*n*100)))
		}
		wantUnchanged("the sessions")
		a.must(create(trustedLogin(5001, "eve")))
		a.must(revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(5001)), Caller: system()}))
		wantUnchanged("a native session that has ended")
		a.reinstall()
		wantUnchanged("a restore")
		for n := 1; n <= 100; n++ {
			a.done(operation("del", sessionKey(n)))
		}
		wantUnchanged("the logouts")
	}
}

func TestMemoryBudget_NewApplicationLeavesMemoryOfUsers(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(reportMemory(smallNodeBytes, ""))
	for n := 1; l.m.MemoryBytes() < 5<<20; n++ {
		l.must(create(trustedLogin(n, fmt.Sprint("user", n))))
		l.must(fillAttributes(n))
	}
	shop := application("shop", 0)
	l.wantField(putApplication(shop), session.CodeOutOfMemory, "max_memory_bytes")
	shop.Settings.MaxMemoryBytes = 8 << 20
	l.must(putApplication(shop))
	l.must(create(trustedLogin(10_000, "ann")))
}
