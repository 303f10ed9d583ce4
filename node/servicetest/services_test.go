package servicetest_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// adminPassword is the password of the initial user "admin".
const adminPassword = "correct-horse-battery"

// passphrase derives the seal key of each log under test.
const passphrase = "an unsafe safe password"

// servers are one or more ready servers that share an empty log.
type servers struct {
	services []nodetest.Service
	clock    *clock // shared by all
}

// testCase tests one guarantee of nodetest.Service, for any kind of log.
type testCase struct {
	name string
	run  func(e *env)
}

func cases() []testCase {
	return []testCase{
		{"login, check and logout", loginCheckLogout},
		{"failed logins return the same error", wrongLogins},
		{"user names are case-folded", namesAreFolded},
		{"trusted login by a service", trustedLogins},
		{"a service presents a user's key", presenting},
		{"policy selection at login", choosingPolicies},
		{"permanent sessions", permanentSessions},
		{"a permanent login replaces no session", permanentLoginReplacesNothing},
		{"idle timeout", idleExpiry},
		{"uses within the touch window", windowCovers},
		{"pending touches are written in the background", pendingTouchIsWritten},
		{"a pending touch does not undo a logout", pendingTouchAfterLogout},
		{"a pending touch does not overwrite a later TTL", pendingTouchAfterLaterTTL},
		{"a policy change sees its node's pending touches", pendingTouchBeforePolicyChange},
		{"the absolute lifetime is never extended", absoluteExpiry},
		{"tickles do not count as activity", tickles},
		{"per-session idle timeout", perSessionIdleTimeout},
		{"a policy change applies to active sessions", policyChange},
		{"strict address binding", strictBinding},
		{"large values are replicated and restored", largeValues},
		{"session limits isolate applications", limitsIsolateApplications},
		{"attribute merge patch", attributesMerge},
		{"attribute limits", attributeLimits},
		{"attribute write permission", attributeWriters},
		{"attribute write permission at login", loginAttributes},
		{"sealed attributes", sealedAttributes},
		{"the tokenizer policy seals credentials", credentialsAreSealed},
		{"other policies and trusted logins do not seal credentials", credentialsOfOthers},
		{"credentials carried over at login", credentialsCarriedOver},
		{"idle timeout of the tokenizer policy", tokenizerTimeline},
		{"session changes by compatibility protocols", alterations},
		{"user preferences", preferences},
		{"subscribers receive every change", subscribeToEvents},
		{"rotation yields one successor key", rotation},
		{"a superseded key revokes its session", supersededKey},
		{"rotation limit within the grace period", rotationBound},
		{"device-bound sessions", boundDevices},
		{"invalid device proofs are rejected", wrongDevices},
		{"required device binding", requiredDevices},
		{"reauthentication", reauthentication},
		{"first reauthentication after a trusted login", firstReauthentication},
		{"removed roles apply at once, added roles after rotation", roleChanges},
		{"disabling or deleting a user revokes its sessions", disabling},
		{"a password change revokes other sessions", passwordChange},
		{"the last admin cannot be removed", lastAdmin},
		{"user versions", accountVersions},
		{"policy versions", policyVersions},
		{"a policy in use cannot be deleted", policiesInUse},
		{"list filters", listFilters},
		{"list pagination", listPages},
		{"list order, newest first", listNewest},
		{"search", searches},
		{"activity of the last day", activity},
		{"policy change preview", previews},
		{"no history without an audit log", noHistory},
		{"revocation by filter", revokeByFilter},
		{"revocation of a user's sessions", revokeUser},
		{"other users' sessions are not found", othersSessions},
		{"session numbers are not reused", numbersAreNotReused},
		{"logins with one Idempotency-Key create one session", idempotency},
		{"per-user limit rejects logins", limitRejects},
		{"per-user limit evicts sessions", limitEvicts},
		{"single session per user", singleSession},
		{"permanent sessions count towards the per-user limit", permanentCounted},
		{"a login replaces a session", replacing},
		{"login throttling", throttle},
		{"local and min_index reads", consistency},
		{"bad requests are rejected", badRequests},
		{"key formats", keyFormats},
		{"address binding requested at login", boundLogin},
		{"login by MD5 and by challenge", digests},
		{"per-call credentials", credentials},
		{"revocation by session number", revokeNumbers},
		{"resealing", resealing},
		{"limits hold under concurrent logins", concurrentLimits},
		{"one session per user under concurrent logins", concurrentSingle},
		{"logout is final despite concurrent touches", logoutIsFinal},
		{"revocation is final despite concurrent touches", revocationIsFinal},
		{"concurrent rotations share a successor key", concurrentRotation},
		{"concurrent patches are all applied", concurrentPatches},
		{"logins carry over every acknowledged patch", carriedPatches},
		{"concurrent retries of a login create one session", concurrentIdempotency},
		{"concurrent demotions leave one admin", concurrentAdmins},
		{"applications store sessions", applicationsKeepSessions},
		{"applications are isolated", applicationsAreIsolated},
		{"touches of application sessions", applicationTouches},
		{"an application's logout is final", applicationLogoutIsFinal},
		{"application users", applicationUsers},
		{"anonymous sessions become user sessions", anonymousSessions},
		{"disabled application users", disabledAppUsers},
		{"listing of application sessions", listsOfValues},
		{"application creation and deletion", administeredApplications},
		{"concurrent changes of an application undo no other", concurrentApplicationChanges},
		{"application keys are unknown outside the Redis port", applicationKeysAreUnknownElsewhere},
	}
}

// env is a service under test with helpers for the cases.
type env struct {
	*testing.T
	servers
	s     nodetest.Service // the first one
	other nodetest.Service // another one, if there is one
	admin contract.Call
}

var clientAddr, otherAddr = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")

func newEnv(t *testing.T, on servers) *env {
	t.Helper()
	e := &env{T: t, servers: on, s: on.services[0], other: on.services[len(on.services)-1]}
	issued, err := e.s.Login(
		t.Context(),
		contract.Call{Address: clientAddr},
		session.Login{User: "admin", Password: adminPassword},
	)
	if err != nil {
		t.Fatalf("log in as admin: %v", err)
	}
	e.admin = contract.Call{Key: issued.Key, Address: clientAddr}
	return e
}

func (e *env) ok(what string, err error) {
	e.Helper()
	if err != nil {
		e.Fatalf("%s: %v", what, err)
	}
}

func (e *env) wantCode(what string, err error, want session.Code) {
	e.Helper()
	if got := session.CodeOf(err); got != want {
		e.Errorf("%s: got %q (%v), want %q", what, got, err, want)
	}
}

func password(user string) string { return "password of " + user }

// user creates an account.
func (e *env) user(name string, roles ...session.Role) session.User {
	e.Helper()
	return e.newUser(session.NewUser{Name: name, Password: password(name), Roles: roles})
}

// service creates a service that may act under the policy "default" and the further ones.
func (e *env) service(name string, policies ...string) {
	e.Helper()
	e.newUser(session.NewUser{
		Name: name, Password: password(name), Roles: []session.Role{session.RoleService},
		Policies: append([]string{session.DefaultPolicyName}, policies...),
	})
}

func (e *env) newUser(u session.NewUser) session.User {
	e.Helper()
	made, err := e.s.CreateUser(e.Context(), e.admin, u)
	e.ok("create user "+u.Name, err)
	return made.User
}

func (e *env) policy(name string, ch session.PolicyChange) session.Policy {
	e.Helper()
	p, err := e.s.PutPolicy(e.Context(), e.admin, name, ch)
	e.ok("put policy "+name, err)
	return p.Policy
}

func ptr[T any](v T) *T { return &v }

// login logs a user in by password.
func (e *env) login(user string) session.IssuedSession {
	e.Helper()
	issued, err := e.s.Login(e.Context(), contract.Call{Address: clientAddr},
		session.Login{User: user, Password: password(user)})
	e.ok("log in as "+user, err)
	return issued
}

// trustedLogin makes a trusted login as the admin.
func (e *env) trustedLogin(l session.Login) session.IssuedSession {
	e.Helper()
	l.Trusted = true
	issued, err := e.s.Login(e.Context(), e.admin, l)
	e.ok("log in for "+l.User, err)
	return issued
}

func (e *env) loginUnder(user, policy string) session.IssuedSession {
	e.Helper()
	return e.trustedLogin(session.Login{User: user, Policy: policy})
}

func with(i session.IssuedSession) contract.Call {
	return contract.Call{Key: i.Key, Address: clientAddr}
}

// check uses a session at the given service.
func (e *env) check(s nodetest.Service, i session.IssuedSession) (session.CheckResult, error) {
	return s.Check(e.Context(), with(i))
}

// wantValid checks on every service that the key is valid, without touching it.
func (e *env) wantValid(what string, i session.IssuedSession) session.CheckResult {
	e.Helper()
	var checked session.CheckResult
	for n, s := range e.services {
		var err error
		if checked, err = s.Peek(e.Context(), with(i)); err != nil {
			e.Fatalf("%s: at service %d: %v", what, n, err)
		}
	}
	return checked
}

// wantInvalid checks that every service rejects the key.
func (e *env) wantInvalid(what string, i session.IssuedSession) {
	e.Helper()
	for n, s := range e.services {
		if _, err := s.Peek(e.Context(), with(i)); session.CodeOf(err) != session.CodeUnauthenticated {
			e.Errorf("%s: at service %d: got %v, want unauthenticated", what, n, err)
		}
	}
}

// advance writes the pending touches, as passing time would, and advances the shared clock.
func (e *env) advance(d time.Duration) {
	e.Helper()
	for _, s := range e.services {
		e.ok("flush touches", s.FlushTouches(e.Context()))
	}
	e.clock.advance(d)
}

func values(pairs ...string) session.Attributes {
	out := session.Attributes{}
	for i := 0; i < len(pairs); i += 2 {
		out[pairs[i]] = json.RawMessage(pairs[i+1])
	}
	return out
}

func patchOf(pairs ...string) session.AttributePatch { return session.AttributePatch(values(pairs...)) }

func text(a session.Attributes) string {
	b, _ := json.Marshal(a)
	return string(b)
}

func (e *env) wantAttributes(what string, got session.Attributes, want string) {
	e.Helper()
	if text(got) != want {
		e.Errorf("%s: got %s, want %s", what, text(got), want)
	}
}

func near(a, b time.Time, within time.Duration) bool { return a.Sub(b).Abs() <= within }

func numberedUser(i int) string { return fmt.Sprintf("user-%03d", i) }
