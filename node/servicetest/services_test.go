package servicetest_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
	"time"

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
		{"log in, check, log out", loginCheckLogout},
		{"every wrong login gets the same error", wrongLogins},
		{"names are folded", namesAreFolded},
		{"services make trusted logins", trustedLogins},
		{"services present their users' keys", presenting},
		{"users choose among their policies", choosingPolicies},
		{"permanent sessions", permanentSessions},
		{"a permanent login replaces nothing", permanentLoginReplacesNothing},
		{"idle sessions end, used ones do not", idleExpiry},
		{"uses within the window are covered", windowCovers},
		{"pending touches are written in the background", pendingTouchIsWritten},
		{"a pending touch does not undo a logout", pendingTouchAfterLogout},
		{"a pending touch does not overwrite a later TTL", pendingTouchAfterLaterTTL},
		{"a policy change sees its node's pending touches", pendingTouchBeforePolicyChange},
		{"the absolute lifetime is never extended", absoluteExpiry},
		{"tickles keep alive but are no activity", tickles},
		{"a session's own idle timeout", perSessionIdleTimeout},
		{"a policy change applies to active sessions", policyChange},
		{"strict binding to the address", strictBinding},
		{"large values are replicated and restored", largeValues},
		{"session limits isolate applications", limitsIsolateApplications},
		{"attributes merge", attributesMerge},
		{"attributes have limits", attributeLimits},
		{"who may write attributes", attributeWriters},
		{"who may bring attributes", loginAttributes},
		{"sealed attributes", sealedAttributes},
		{"credentials under the policy tokenizer are sealed", credentialsAreSealed},
		{"credentials of others are as they are given", credentialsOfOthers},
		{"credentials that a login carries over", credentialsCarriedOver},
		{"the time line of the policy tokenizer", tokenizerTimeline},
		{"what protocols keep of a session", alterations},
		{"users' preferences", preferences},
		{"subscribers receive every change", subscribeToEvents},
		{"rotation leads to one successor", rotation},
		{"a superseded key ends its session", supersededKey},
		{"rotation has a bound", rotationBound},
		{"devices get the keys of their sessions", boundDevices},
		{"wrong devices get none", wrongDevices},
		{"sessions that must have a device", requiredDevices},
		{"re-authentication", reauthentication},
		{"the first proof by password", firstReauthentication},
		{"losses of roles count at once, gains by rotation", roleChanges},
		{"disabling and deleting users ends their sessions", disabling},
		{"another password ends other sessions", passwordChange},
		{"the last admin remains", lastAdmin},
		{"accounts have versions", accountVersions},
		{"policies have versions", policyVersions},
		{"policies in use stay", policiesInUse},
		{"lists show what filters select", listFilters},
		{"lists have pages", listPages},
		{"lists begin with the newest", listNewest},
		{"searches", searches},
		{"activity of the last day", activity},
		{"previews of a policy's change", previews},
		{"no history without an audit log", noHistory},
		{"revocation by filter", revokeByFilter},
		{"revocation of a user's sessions", revokeUser},
		{"sessions of others do not exist", othersSessions},
		{"numbers go on", numbersAreNotReused},
		{"a login repeated with one Idempotency-Key is one session", idempotency},
		{"limits per user reject", limitRejects},
		{"limits per user evict", limitEvicts},
		{"one session a user", singleSession},
		{"permanent sessions that count", permanentCounted},
		{"a login replaces a session", replacing},
		{"wrong passwords are counted", throttle},
		{"local and min_index reads", consistency},
		{"bad requests are rejected", badRequests},
		{"keys of every format", keyFormats},
		{"binding requested by a login", boundLogin},
		{"login by MD5 and by challenge", digests},
		{"credentials for one call", credentials},
		{"revocation by numbers", revokeNumbers},
		{"resealing", resealing},
		{"limits hold under concurrent logins", concurrentLimits},
		{"one session per user under concurrent logins", concurrentSingle},
		{"logout is final despite uses in flight", logoutIsFinal},
		{"revocation stays against uses in flight", revocationIsFinal},
		{"callers that rotate at once share a successor", concurrentRotation},
		{"patches at once are all there", concurrentPatches},
		{"logins carry over every acknowledged patch", carriedPatches},
		{"repetitions at once are one session", concurrentIdempotency},
		{"admins that resign at once leave one", concurrentAdmins},
		{"applications keep sessions", applicationsKeepSessions},
		{"applications are apart", applicationsAreIsolated},
		{"uses of applications' sessions", applicationTouches},
		{"an application's logout is final", applicationLogoutIsFinal},
		{"application users", applicationUsers},
		{"anonymous sessions become users' sessions", anonymousSessions},
		{"disabled application users", disabledAppUsers},
		{"lists of an application's sessions", listsOfValues},
		{"applications are made and deleted", administeredApplications},
		{"application keys are unknown outside the Redis port", applicationKeysAreUnknownElsewhere},
	}
}

// env is a service under test with helpers for the cases.
type env struct {
	*testing.T
	servers
	s     nodetest.Service // the first one
	other nodetest.Service // another one, if there is one
	admin session.Call
}

var clientAddr, otherAddr = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")

func newEnv(t *testing.T, on servers) *env {
	t.Helper()
	e := &env{T: t, servers: on, s: on.services[0], other: on.services[len(on.services)-1]}
	issued, err := e.s.Login(
		t.Context(),
		session.Call{Address: clientAddr},
		session.Login{User: "admin", Password: adminPassword},
	)
	if err != nil {
		t.Fatalf("log in as admin: %v", err)
	}
	e.admin = session.Call{Key: issued.Key, Address: clientAddr}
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
	issued, err := e.s.Login(e.Context(), session.Call{Address: clientAddr},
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

func with(i session.IssuedSession) session.Call { return session.Call{Key: i.Key, Address: clientAddr} }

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
