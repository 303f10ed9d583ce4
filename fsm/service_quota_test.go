package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// The sessions of two services, each of which has a policy of its name.
const greedyKey, modestKey = 1, 2

var serviceNames = map[int]string{greedyKey: "greedy", modestKey: "modest"}

// services is a cluster whose users have 4 MiB, and a source of unused key numbers.
type services struct {
	*log
	last int
}

func newServices(t *testing.T) *services {
	s := &services{log: newShop(t, fsm.Options{}).log, last: 1000}
	s.must(reportMemory(smallNodeBytes, ""))
	for _, key := range []int{greedyKey, modestKey} {
		name := serviceNames[key]
		s.must(putPolicy(timers(name, 60_000, 0, 0)))
		service := account(name, "a hash", fsmpb.Role_ROLE_SERVICE)
		service.Policies = &fsmpb.NameList{Names: []string{name}}
		s.must(putUser(service))
		s.must(s.passwordLogin(key, name))
	}
	s.must(putUser(account("ann", "a hash", fsmpb.Role_ROLE_USER)))
	return s
}

func (s *services) nextKey() int {
	s.last++
	return s.last
}

func (s *services) passwordLogin(key int, name string) *fsmpb.Command {
	user, _ := s.m.User(name)
	return create(&fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(key)), Id: bytesOf(idOf(key)), User: name, UserVersion: user.Version,
	})
}

// loginBy returns a service's login of a new user. The session's key is s.last.
func (s *services) loginBy(service int) *fsmpb.Command {
	key := s.nextKey()
	c := trustedLogin(key, fmt.Sprint("user", key))
	c.Caller, c.Policy = callerKey(service), serviceNames[service]
	return create(c)
}

// fits reports whether the cluster had the memory for a command.
func (s *services) fits(c *fsmpb.Command) bool {
	s.t.Helper()
	code := codeOf(s.do(c))
	if code != "" && code != session.CodeOutOfMemory {
		s.t.Fatalf("got %s for %v", code, c)
	}
	return code == ""
}

// serviceGrowths has each way in which a service can make a session take more memory.
var serviceGrowths = map[string]func(s *services, key int){
	"logins":     func(*services, int) {},
	"attributes": func(s *services, key int) { s.fits(fillAttributes(key)) },
	"delegations": func(s *services, key int) {
		for range contract.MaxDelegatedSessions {
			s.fits(delegate(delegation(key, s.nextKey())))
		}
	},
	"rotations": func(s *services, key int) {
		for i := 0; i < contract.MaxRetiredKeys && s.fits(rotate(rotationRequest(key, s.nextKey()))); i++ {
			key = s.last
		}
	},
	"preferences": func(s *services, key int) {
		change := &fsmpb.AttributeChange{Name: "theme", Value: fmt.Appendf(nil, "%q", strings.Repeat("x", 3800))}
		s.fits(patchPreferences(&fsmpb.PatchPreferences{
			KeyHash: bytesOf(keyOf(key)), Changes: []*fsmpb.AttributeChange{change},
		}))
	},
}

func (s *services) wantRoomForOthers() {
	s.t.Helper()
	if got := s.m.UserMemoryUsage(); got < 0.8 {
		s.t.Errorf("the service is rejected at a usage of %.2f", got)
	}
	s.must(s.passwordLogin(s.nextKey(), "ann"))
	for range 100 {
		s.must(s.loginBy(modestKey))
	}
	s.must(fillAttributes(s.last))
}

func TestServiceQuota_LeavesMemoryForOtherLogins(t *testing.T) {
	t.Parallel()
	for name, grow := range serviceGrowths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServices(t)
			for s.fits(s.loginBy(greedyKey)) {
				grow(s, s.last)
			}
			s.reinstall()
			s.wantCode(s.loginBy(greedyKey), session.CodeOutOfMemory)
			s.wantRoomForOthers()
		})
	}
}

// loginWithLongFields is loginBy with every field that the memory of a session depends on.
func (s *services) loginWithLongFields(service int) *fsmpb.Command {
	command := s.loginBy(service)
	c := command.GetCreateSession()
	c.User += strings.Repeat("n", 110)
	c.Label = strings.Repeat("l", 60)
	c.UserAgent = strings.Repeat("a", 31) // just above a size class
	c.SubjectHash = identityOf(s.last)
	c.IdleMs = new(int64(30_000))
	return command
}

func TestServiceQuota_ChargesAllMemoryOfSessions(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	empty := s.m.MemoryBytes()
	for range 100 {
		s.must(s.loginWithLongFields(greedyKey))
		parent := s.last
		s.must(delegate(delegation(parent, s.nextKey())))
	}
	if held, charged := s.m.MemoryBytes()-empty, s.m.ServiceBytes(); charged < held {
		t.Errorf("the service holds %d bytes, and is charged %d", held, charged)
	}
}

func TestServiceQuota_LeavesRoomForServiceWithTwoFifths(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	for s.m.UserMemoryUsage() < 0.4 {
		s.must(s.loginBy(modestKey))
		s.must(fillAttributes(s.last))
	}
	for s.fits(s.loginWithLongFields(greedyKey)) {
	}
	s.must(s.loginBy(modestKey))
}

func TestServiceQuota_FollowsRenameOfUser(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	for range 2 {
		c := s.loginBy(greedyKey)
		c.GetCreateSession().User = "ann"
		s.must(c)
	}
	s.must(update(&fsmpb.PutUser{Name: "ann", NewName: strings.Repeat("n", 100)}))
	charged := s.m.ServiceBytes()
	s.reinstall()
	if got := s.m.ServiceBytes(); got != charged {
		t.Errorf("the service is charged %d bytes after a restore, and %d before", got, charged)
	}
}

func TestServiceQuota_BoundsGrowthOfExistingSessions(t *testing.T) {
	t.Parallel()
	for name, grow := range serviceGrowths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServices(t)
			first := s.last + 1
			for s.fits(s.loginBy(greedyKey)) {
			}
			for key := range 1000 {
				grow(s, first+key)
			}
			s.wantRoomForOthers()
		})
	}
}

// A key history shrinks when its grace periods end, and grows again with further rotations.
func TestServiceQuota_BoundsRegrowthOfKeyHistories(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	var keys []int
	for range 1000 {
		s.must(s.loginBy(greedyKey))
		serviceGrowths["rotations"](s, s.last)
		keys = append(keys, s.last)
	}
	s.clock += rotateGrace
	for range 3 { // each entry erases the successors of some sessions
		s.apply()
	}
	for s.fits(s.loginBy(greedyKey)) {
		s.fits(fillAttributes(s.last))
	}
	for _, key := range keys {
		serviceGrowths["rotations"](s, key)
	}
	s.wantRoomForOthers()
}

func TestServiceQuota_CoversRenewalsOfDevices(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	policy := timers(serviceNames[greedyKey], 60_000, 0, 0)
	policy.DeviceBound = fsmpb.DeviceBinding_DEVICE_BINDING_OFFER
	s.must(putPolicy(policy))
	empty := s.m.MemoryBytes()
	var logins, bound []int
	for s.fits(s.loginBy(greedyKey)) {
		id := s.last
		logins = append(logins, id)
		if s.fits(bind(bindDevice(id, s.nextKey()))) {
			bound = append(bound, id)
		}
	}
	full, charged := s.m.MemoryBytes(), s.m.ServiceBytes()
	s.reinstall()
	if got := s.m.ServiceBytes(); got != charged {
		t.Errorf("the service is charged %d bytes after a restore, want %d", got, charged)
	}
	for _, id := range bound {
		s.must(byDevice(id, id+1, s.nextKey()))
	}
	if got := s.m.MemoryBytes(); got != full || len(bound) == 0 {
		t.Errorf("%d renewals have added %d bytes", len(bound), got-full)
	}
	for _, id := range logins {
		s.must(revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(id)), Caller: system()}))
	}
	if got := s.m.MemoryBytes(); got != empty || s.m.ServiceBytes() != 0 {
		t.Errorf("the revoked sessions have left %d bytes, and a charge of %d", got-empty, s.m.ServiceBytes())
	}
}

func TestServiceQuota_CoversTickles(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	policy := timers(serviceNames[greedyKey], 60_000, 0, 0)
	policy.InactivityMs = ptr(int64(120_000))
	s.must(putPolicy(policy))
	first := s.last + 1
	for s.fits(s.loginBy(greedyKey)) {
	}
	used, stored := s.m.UserMemoryBytes(), s.m.MemoryBytes()
	s.clock += 1000
	for key := first; key < s.last; key++ {
		tickle := touch(key)
		tickle.GetTouchSession().Tickle = true
		s.must(tickle)
	}
	if s.m.MemoryBytes() <= stored {
		t.Fatal("the tickles have stored nothing")
	}
	if got := s.m.UserMemoryBytes(); got != used {
		t.Errorf("the tickles have taken %d bytes of free memory", got-used)
	}
}

func TestPutPolicy_NewInactivityTimeoutLeavesMemoryForLogins(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	policy := timers(serviceNames[greedyKey], 60_000, 0, 0)
	policy.InactivityMs = ptr(int64(120_000))
	for s.fits(s.loginBy(greedyKey)) {
	}
	first := s.last + 1
	for s.fits(s.loginBy(modestKey)) {
	}
	s.wantCode(putPolicy(policy), session.CodeOutOfMemory)
	s.must(putPolicy(timers(serviceNames[greedyKey], 30_000, 0, 0)))
	s.must(s.passwordLogin(s.nextKey(), "ann"))

	for key := first; key < s.last; key++ {
		s.must(revokeKey(key))
	}
	s.must(putPolicy(policy))
}

func TestServiceQuota_BoundsIdleTimeoutsOfSessions(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	first := s.last + 1
	for s.fits(s.loginBy(greedyKey)) {
	}
	used := s.m.UserMemoryBytes()
	for key := first; key < s.last; key++ {
		s.fits(alter(&fsmpb.AlterSession{KeyHash: bytesOf(keyOf(key)), IdleMs: ptr(int64(30_000))}))
	}
	if got := s.m.UserMemoryBytes() - used; got > 1<<10 { // what the rejected login has left
		t.Errorf("the timeouts have taken %d bytes beyond the quota", got)
	}
}

func TestServiceQuota_AnonymousSessionsLeaveRoomForLogins(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	visit := func() *fsmpb.Command {
		c := s.loginBy(greedyKey)
		owner, err := username.AnonymousOwner(serviceNames[greedyKey], idOf(s.last))
		if err != nil {
			t.Fatal(err)
		}
		c.GetCreateSession().User = owner
		return c
	}
	first := s.last + 1
	for s.fits(visit()) {
	}
	s.wantCode(fillAttributes(first), session.CodeOutOfMemory)
	if got := s.m.UserMemoryUsage(); got < 0.7 {
		t.Errorf("visitors are rejected at a usage of %.2f", got)
	}
	for range 1000 {
		s.must(s.loginBy(greedyKey))
	}
}

func TestServiceQuota_SeveralQuotasLeaveReserve(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	for s.fits(s.loginBy(greedyKey)) {
		serviceGrowths["preferences"](s, s.last)
	}
	for s.fits(s.loginBy(modestKey)) {
	}
	for range 1000 { // beyond the user quota, a login evicts
		if s.fits(s.passwordLogin(s.nextKey(), serviceNames[greedyKey])) {
			s.fits(fillAttributes(s.last))
		}
	}
	if got := s.m.UserMemoryUsage(); got < 0.96 || got > 0.993 { // the second policy and the account each take half
		t.Errorf("got a usage of %.3f, want a quarter of the last 32nd free", got)
	}
	s.must(s.passwordLogin(s.nextKey(), "ann"))
}

func TestServiceQuota_ManyPoliciesLeaveRoomForUsers(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	var policies []string
	for i := range contract.MaxPoliciesPerUser {
		policies = append(policies, fmt.Sprint("policy", i))
		s.must(putPolicy(timers(policies[i], 60_000, 0, 0)))
	}
	service := account("many", "a hash", fsmpb.Role_ROLE_SERVICE)
	service.Policies = &fsmpb.NameList{Names: policies}
	s.must(putUser(service))
	key := s.nextKey()
	s.must(s.passwordLogin(key, "many"))
	for _, policy := range policies {
		for fits := true; fits; {
			login := s.loginBy(key)
			login.GetCreateSession().Policy = policy
			fits = s.fits(login)
		}
	}
	if got := s.m.UserMemoryUsage(); got < 0.99 || got > 255.0/256 {
		t.Errorf("got a usage of %.4f, want a 256th to be free", got)
	}
	s.must(s.passwordLogin(s.nextKey(), "ann"))
}

func TestServiceQuota_SessionsOfServiceKeepNoUserFromReserve(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	for range 256 { // the user quota
		login := s.loginBy(greedyKey)
		login.GetCreateSession().User = "ann"
		s.must(login)
	}
	for _, service := range []int{greedyKey, modestKey} {
		for s.fits(s.loginBy(service)) {
		}
	}
	for s.fits(s.passwordLogin(s.nextKey(), serviceNames[greedyKey])) {
	}
	if used, available := s.m.UserMemory(); available-used >= available/32 {
		t.Fatalf("%d of %d bytes are used, want the last 32nd to be reached", used, available)
	}
	s.must(s.passwordLogin(s.nextKey(), "ann"))
}

func TestServiceQuota_IsReleasedWithTheSessions(t *testing.T) {
	t.Parallel()
	s := newServices(t)
	fill := func() (logins []int) {
		for s.fits(s.loginBy(greedyKey)) {
			key := s.last
			logins = append(logins, key)
			for _, way := range []string{"attributes", "delegations", "rotations"} {
				serviceGrowths[way](s, key)
			}
		}
		return logins
	}
	s.last = 100_000 // all names have the same length
	logins := fill()
	for _, key := range logins {
		s.must(revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(key)), Caller: system()}))
	}
	if again := fill(); len(again) != len(logins) {
		t.Errorf("%d logins fit at first, and %d after their revocation", len(logins), len(again))
	}
}
