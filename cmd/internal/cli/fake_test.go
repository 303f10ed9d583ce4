package cli_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// password is the password of every user of the fake.
const password = "correct-horse"

// fake is an in-memory cluster that records mutating calls.
type fake struct {
	nodetest.Service // nil, so unimplemented methods panic

	mu       sync.Mutex
	sessions map[session.KeyHash]session.Session
	calls    []string // descriptions of mutating calls
	failure  error    // returned by every call if set
	nonAdmin bool     // the caller is not an admin

	rejectLocal bool // local checks are too stale
	noKeys      bool // the policy flowtraq does not exist
	uncounted   bool // the number of values left to reseal is unknown
	resealed    bool // no values are left to reseal
}

func newFake() *fake { return &fake{sessions: map[session.KeyHash]session.Session{}} }

func (f *fake) record(format string, args ...any) session.ResponseMeta {
	f.calls = append(f.calls, fmt.Sprintf(format, args...))
	return session.ResponseMeta{Index: "1:7"}
}

func (f *fake) changes() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.calls, "; ")
}

// enter locks f and returns the caller's session.
func (f *fake) enter(c contract.Call) (session.Session, error) {
	f.mu.Lock()
	if f.failure != nil {
		return session.Session{}, f.failure
	}
	if c.Operator {
		return session.Session{User: "operator"}, nil
	}
	s, ok := f.sessions[c.Key.Hash()]
	if !ok {
		return s, session.ErrUnauthenticated()
	}
	return s, nil
}

func someSession(n uint64, user string) session.Session {
	return session.Session{
		ID: session.ID{
			15: byte(n),
		}, Number: n, User: user, Policy: "default", CreatedAt: time.Unix(1_800_000_000, 0),
		LastUsedAt: time.Unix(1_800_000_060, 0),
		ExpiresAt: time.Unix(
			1_800_001_860,
			0,
		), IdleTimeout: 30 * time.Minute, ClientAddress: netip.MustParseAddr("192.0.2.7"), UserAgent: "curl",
		AuthTime: time.Unix(1_800_000_000, 0), Methods: []session.Method{session.MethodPassword},
	}
}

// Identify is called by the server to authenticate a key before it reads a request body.
func (f *fake) Identify(_ context.Context, c contract.Call) (contract.IdentifyResult, error) {
	s, err := f.enter(c)
	defer f.mu.Unlock()
	return contract.IdentifyResult{User: s.User}, err
}

func (f *fake) Ready(bool) error { f.mu.Lock(); defer f.mu.Unlock(); return f.failure }

func timersText(l session.Login) (text string) {
	if l.Permanent {
		text = " permanent"
	}
	if l.IdleTimeout != nil {
		text += fmt.Sprintf(" idle=%v", *l.IdleTimeout)
	}
	return text
}

func (f *fake) Login(_ context.Context, _ contract.Call, l session.Login) (session.IssuedSession, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failure != nil {
		return session.IssuedSession{}, f.failure
	}
	if l.Password != password && !l.Trusted {
		return session.IssuedSession{}, contract.ErrWrongCredentials()
	}
	format := session.KeyNative
	if l.Policy == contract.PresetFlowTraq {
		format = session.KeyHex32
		if f.noKeys {
			return session.IssuedSession{}, contract.ErrLoginPolicyUnknown()
		}
		if l.User == "eve" {
			return session.IssuedSession{}, contract.ErrLoginPolicyForbidden()
		}
	}
	key, err := session.NewKeyFor(l.User, format, rand.Reader)
	s := someSession(uint64(len(f.sessions)+1), l.User)
	f.sessions[key.Hash()] = s
	return session.IssuedSession{
		Key: key, Session: s, ResponseMeta: f.record("login %s %s", l.User, l.Policy+timersText(l)),
	}, err
}

func (f *fake) Peek(ctx context.Context, c contract.Call) (session.CheckResult, error) {
	return f.Check(ctx, c)
}

func (f *fake) Check(_ context.Context, c contract.Call) (session.CheckResult, error) {
	s, err := f.enter(c)
	defer f.mu.Unlock()
	if f.rejectLocal && c.Consistency == contract.Local {
		return session.CheckResult{}, session.Errorf(session.CodeTooStale, "too old")
	}
	return session.CheckResult{
		Session:    s,
		Roles:      []session.Role{session.RoleAdmin},
		Attributes: session.Attributes{"cart": []byte(`[1]`)},
		Sealed:     session.Attributes{"credentials": []byte(`"sealed-secret"`)},
	}, err
}

func (f *fake) Logout(_ context.Context, c contract.Call) (session.ResponseMeta, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.sessions, c.Key.Hash())
	return f.record("logout"), f.failure
}

// Rotate invalidates the previous key immediately.
func (f *fake) Rotate(_ context.Context, c contract.Call) (session.IssuedSession, error) {
	s, err := f.enter(c)
	defer f.mu.Unlock()
	if err != nil {
		return session.IssuedSession{}, err
	}
	key, err := session.NewKey(rand.Reader)
	delete(f.sessions, c.Key.Hash())
	f.sessions[key.Hash()] = s
	return session.IssuedSession{Key: key, Session: s, ResponseMeta: f.record("rotate")}, err
}

func (f *fake) Delegate(
	_ context.Context, c contract.Call, d session.DelegationRequest,
) (session.IssuedSession, error) {
	s, err := f.enter(c)
	defer f.mu.Unlock()
	if err != nil {
		return session.IssuedSession{}, err
	}
	s.Parent, s.Label = s.ID, d.Label
	key, err := session.NewKey(rand.Reader)
	idle := ""
	if d.IdleTimeout != nil {
		idle = fmt.Sprintf(" idle=%v", *d.IdleTimeout)
	}
	return session.IssuedSession{Key: key, Session: s, ResponseMeta: f.record("delegate %s%s", d.Label, idle)}, err
}

func (f *fake) Reauthenticate(
	ctx context.Context, c contract.Call, p session.ReauthCredentials,
) (session.IssuedSession, error) {
	if p.Password != password {
		return session.IssuedSession{}, contract.ErrWrongCredentials()
	}
	return f.Rotate(ctx, c)
}

func (f *fake) ListSessions(
	_ context.Context,
	c contract.Call,
	filter session.Filter,
	_ session.PageRequest,
) (session.SessionList, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	f.record("list %+v", filter)
	if err == nil && f.nonAdmin && filter.User == "" {
		err = contract.ErrListOthersForbidden()
	}
	return session.SessionList{
		Items: []session.Session{someSession(1, "ada"), someSession(2, "ada"), someSession(3, "bob\x1b[2J")},
	}, err
}

func (f *fake) GetSession(_ context.Context, c contract.Call, id session.ID) (session.CheckResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	if err == nil && id != (session.ID{15: 1}) {
		err = session.Errorf(session.CodeNotFound, "there is no such session")
	}
	return session.CheckResult{Session: someSession(1, "ada")}, err
}

func (f *fake) RevokeSession(_ context.Context, c contract.Call, id session.ID) (session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return f.record("revoke %s", id), err
}

func (f *fake) RevokeSessions(_ context.Context, c contract.Call, filter session.Filter) (session.RevokeResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return session.RevokeResult{
		Count: 3, ResponseMeta: f.record("revoke where user=%s policy=%s", filter.User, filter.Policy),
	}, err
}

func (f *fake) CreateUser(_ context.Context, c contract.Call, u session.NewUser) (session.UserResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	md5 := ""
	if u.MD5Login {
		md5 = " md5_login"
	}
	info := ""
	if !u.IsZero() {
		info = fmt.Sprintf(" %v", u.UserInfo)
	}
	return session.UserResult{
		User:         session.User{Name: u.Name, Roles: u.Roles},
		ResponseMeta: f.record("add %s %v %v password=%q%s", u.Name, u.Roles, u.Policies, u.Password, md5+info),
	}, err
}

func (f *fake) ListUsers(_ context.Context, c contract.Call, _ session.PageRequest) (session.UserList, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return session.UserList{
		Items: []session.User{
			{
				Name:        "ada",
				Roles:       []session.Role{"user"},
				Policies:    []string{"default"},
				HasPassword: true,
				CreatedAt:   time.Unix(1_800_000_000, 0),
			},
		},
	}, err
}

func (f *fake) GetUser(_ context.Context, c contract.Call, name string) (session.UserResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return session.UserResult{User: session.User{Name: name, Roles: []session.Role{"user"}, Disabled: true}}, err
}

func (f *fake) UpdateUser(
	_ context.Context,
	c contract.Call,
	name string,
	ch session.UserChange,
) (session.UserResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	what := ""
	if ch.Name != nil {
		what += " user=" + *ch.Name
	}
	if ch.Password != nil {
		what += " password=" + *ch.Password
	}
	if ch.CurrentPassword != nil {
		what += " instead of " + *ch.CurrentPassword
	}
	if ch.Roles != nil {
		what += fmt.Sprintf(" roles=%v", *ch.Roles)
	}
	if ch.Groups != nil {
		what += fmt.Sprintf(" groups=%v", *ch.Groups)
	}
	if ch.Email != nil {
		what += " email=" + *ch.Email
	}
	if ch.Policies != nil {
		what += fmt.Sprintf(" policies=%v", *ch.Policies)
	}
	if ch.MD5Login != nil {
		what += fmt.Sprintf(" md5_login=%v", *ch.MD5Login)
	}
	if ch.Disabled != nil {
		what += fmt.Sprintf(" disabled=%v", *ch.Disabled)
	}
	if ch.RevokePermanent {
		what += " revoke_permanent"
	}
	return session.UserResult{User: session.User{Name: name}, ResponseMeta: f.record("update %s%s", name, what)}, err
}

func (f *fake) DeleteUser(_ context.Context, c contract.Call, name string) (session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return f.record("delete %s", name), err
}

func (f *fake) Unlock(
	_ context.Context, c contract.Call, w session.UnlockRequest,
) (session.UnlockResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return session.UnlockResult{
		Count: len(w.User), ResponseMeta: f.record("unlock %s%v", w.User, w.ClientAddress),
	}, err
}

func (f *fake) ListPolicies(_ context.Context, c contract.Call) (session.PolicyList, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return session.PolicyList{Items: []session.Policy{contract.DefaultPolicy()}}, err
}

func (f *fake) GetPolicy(_ context.Context, c contract.Call, name string) (session.PolicyResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	if name != session.DefaultPolicyName {
		return session.PolicyResult{}, firstError(err, session.Errorf(session.CodeNotFound, "no such policy"))
	}
	return session.PolicyResult{Policy: contract.DefaultPolicy()}, err
}

func (f *fake) PatchPolicy(
	_ context.Context,
	c contract.Call,
	name string,
	ch session.PolicyChange,
) (session.PolicyResult, error) {
	if _, err := f.enter(c); err != nil || name != "default" {
		defer f.mu.Unlock()
		return session.PolicyResult{}, firstError(err, session.Errorf(session.CodeNotFound, "no such policy"))
	}
	defer f.mu.Unlock()
	return session.PolicyResult{
		Policy: contract.DefaultPolicy(), ResponseMeta: f.record("patch %s %s", name, describe(ch)),
	}, nil
}

func (f *fake) PutPolicy(
	_ context.Context,
	c contract.Call,
	name string,
	ch session.PolicyChange,
) (session.PolicyResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	policy := contract.DefaultPolicy()
	policy.Name = name
	return session.PolicyResult{Policy: policy, ResponseMeta: f.record("put %s %s", name, describe(ch))}, err
}

func someApplication() session.Application {
	return session.Application{
		Name: "shop", SessionPatterns: []string{"s:{id}"}, Policy: contract.PresetApplication, Sessions: 2,
		MaxMemoryBytes: 64 << 20, Eviction: session.EvictNothing, ScriptsDisabled: true,
		Usage: session.ApplicationUsage{
			MemoryBytes: 3 << 20, QuotaBytes: 48 << 20, PlainKeys: 7, Incidents: []session.Incident{
				{Kind: session.IncidentUnsupported, Detail: "xadd", Count: 5, LastAt: time.Unix(1_700_000_000, 0)},
			},
		},
	}
}

func (f *fake) putApplication(
	c contract.Call, how string, a session.Application,
) (session.Application, session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return a, f.record("%s {%s %v %s %s %s} %d %s scripts=%t", how, a.Name, a.SessionPatterns, a.Policy, a.UserField,
		a.Realm, a.MaxMemoryBytes, a.Eviction, !a.ScriptsDisabled), err
}

func (f *fake) CreateApplication(
	_ context.Context, c contract.Call, a session.Application,
) (session.ApplicationWithKey, error) {
	a, meta, err := f.putApplication(c, "make", a)
	key, failed := session.NewKey(rand.Reader)
	return session.ApplicationWithKey{Application: a, Key: key, ResponseMeta: meta}, errors.Join(err, failed)
}

func (f *fake) UpdateApplication(
	_ context.Context, c contract.Call, a session.Application,
) (session.Application, session.ResponseMeta, error) {
	return f.putApplication(c, "change", a)
}

func (f *fake) GetApplication(
	_ context.Context, c contract.Call, _ string,
) (session.Application, session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return someApplication(), session.ResponseMeta{}, err
}

func (f *fake) ListApplications(
	_ context.Context, c contract.Call,
) ([]session.Application, session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return []session.Application{someApplication()}, session.ResponseMeta{}, err
}

func (f *fake) IssueApplicationKey(
	_ context.Context, c contract.Call, name string,
) (session.ApplicationWithKey, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	key, failed := session.NewKey(rand.Reader)
	created := session.ApplicationWithKey{
		Application: someApplication(), Key: key, ResponseMeta: f.record("another key for %s", name),
	}
	return created, errors.Join(err, failed)
}

func (f *fake) DeleteApplication(_ context.Context, c contract.Call, name string) (session.RevokeResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return session.RevokeResult{Count: 2, ResponseMeta: f.record("remove %s", name)}, err
}

func (f *fake) DeletePolicy(_ context.Context, c contract.Call, name string) (session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return f.record("delete policy %s", name), err
}

func (f *fake) GetLimits(_ context.Context, c contract.Call) (session.ClusterLimitsResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return session.ClusterLimitsResult{ClusterLimits: session.ClusterLimits{OnLimit: session.OnLimitReject}}, err
}

func (f *fake) PatchLimits(
	_ context.Context,
	c contract.Call,
	ch session.ClusterLimitsChange,
) (session.ClusterLimitsResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	limits := contract.ApplyClusterLimitsChange(ch, session.ClusterLimits{OnLimit: session.OnLimitReject, Version: 9})
	return session.ClusterLimitsResult{
		ClusterLimits: limits,
		ResponseMeta:  f.record("limits max=%d on_limit=%s", limits.MaxSessions, limits.OnLimit),
	}, err
}

func (f *fake) ClusterStatus(_ context.Context, c contract.Call) (session.ClusterStatus, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return session.ClusterStatus{
		ClusterID: "c1", NodeID: "a1", LeaderID: "a1", Term: 3, CommitIndex: 40, Sessions: 2, Healthy: true, Failures: 1,
		Time: time.Unix(1_800_000_000, 0),
		Members: []session.Member{
			{
				ID:          "a1",
				Name:        "one",
				Role:        "leader",
				Healthy:     true,
				State:       "alive",
				Applied:     40,
				LastContact: -1,
				PeerAddress: "one:8701",
				APIAddress:  "one:8700",
			},
			{
				ID:          "b2",
				Name:        "two",
				Role:        "follower",
				State:       "suspect",
				LastContact: 20 * time.Millisecond,
				PeerAddress: "two:8701",
				APIAddress:  "two:8700",
			},
		},
	}, err
}

func (f *fake) AddMember(_ context.Context, c contract.Call, address string) (session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return f.record("add member %s", address), err
}

func (f *fake) RemoveMember(_ context.Context, c contract.Call, id string) (session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return f.record("remove %s", id), err
}

func (f *fake) TransferLeadership(_ context.Context, c contract.Call, id string) (session.ResponseMeta, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	return f.record("transfer to %q", id), err
}

func (f *fake) Reseal(_ context.Context, c contract.Call, cursor string) (session.ResealResult, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	meta := f.record("reseal from %q", cursor)
	if f.uncounted {
		count := 3
		if f.resealed {
			count = 0
		}
		return session.ResealResult{Count: count, Left: session.LeftUnknown, ResponseMeta: meta}, err
	}
	if cursor == "" {
		return session.ResealResult{Count: 3, Left: 2, NextCursor: "c1", ResponseMeta: meta}, err
	}
	return session.ResealResult{Count: 2, ResponseMeta: meta}, err
}

func (f *fake) Migrate(
	_ context.Context, c contract.Call, step session.MigrationStep,
) (session.MigrationStatus, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	if err == nil && !c.Operator {
		err = contract.ErrOperatorOnly()
	}
	return session.MigrationStatus{
		Phase: session.PhaseOpen, Users: 3, Sessions: 4, ResponseMeta: f.record("migration: %s", step.Kind),
	}, err
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func describe(ch session.PolicyChange) string {
	var parts []string
	for _, field := range []struct {
		name  string
		value *time.Duration
	}{{"idle", ch.IdleTimeout}, {"absolute", ch.AbsoluteLifetime}, {"window", ch.TouchWindow}, {"inactivity",
		ch.InactivityTimeout}, {"grace", ch.RotateGrace}} {
		if field.value != nil {
			parts = append(parts, fmt.Sprintf("%s=%v", field.name, *field.value))
		}
	}
	if ch.NoTickle != nil {
		parts = append(parts, fmt.Sprintf("no_tickle=%v", *ch.NoTickle))
	}
	if ch.BindAddress != nil {
		parts = append(parts, fmt.Sprintf("bind=%v", *ch.BindAddress))
	}
	if ch.PermanentAllowed != nil {
		parts = append(parts, fmt.Sprintf("permanent=%v", *ch.PermanentAllowed))
	}
	if ch.LongerIdleAllowed != nil {
		parts = append(parts, fmt.Sprintf("longer_idle=%v", *ch.LongerIdleAllowed))
	}
	if ch.Attributes != nil {
		parts = append(parts, fmt.Sprintf("attributes=%v", *ch.Attributes))
	}
	if ch.KeyFormat != nil {
		parts = append(parts, fmt.Sprintf("keys=%v", *ch.KeyFormat))
	}
	for _, field := range []struct {
		name  string
		value *int
	}{{"per_user", ch.MaxSessionsPerUser}, {"per_address", ch.MaxSessionsPerAddress}, {"max", ch.MaxSessions}} {
		if field.value != nil {
			parts = append(parts, fmt.Sprintf("%s=%v", field.name, *field.value))
		}
	}
	if ch.OnLimit != nil {
		parts = append(parts, fmt.Sprintf("on_limit=%v", *ch.OnLimit))
	}
	if ch.SingleSession != nil {
		parts = append(parts, fmt.Sprintf("single=%v", *ch.SingleSession))
	}
	if ch.PermanentCounted != nil {
		parts = append(parts, fmt.Sprintf("count_permanent=%v", *ch.PermanentCounted))
	}
	return strings.Join(parts, ",")
}

// terminal simulates a user's shell, with a home directory, an environment and a cluster.
type terminal struct {
	t       *testing.T
	fake    *fake
	environ []string
	stdin   string
	login   string // path of the saved login
}

func newTerminal(t *testing.T) *terminal {
	t.Helper()
	f := newFake()
	config := api.DefaultConfig()
	config.RedisPort = 8703
	config.DrainDelay = 0
	config.Logger = slog.New(slog.DiscardHandler)
	server, err := api.New(config, f)
	if err != nil {
		t.Fatal(err)
	}
	public := httptest.NewServer(server.Handler(false))
	t.Cleanup(public.Close)
	dir := t.TempDir()
	term := &terminal{t: t, fake: f, login: filepath.Join(dir, "config", "login.json")}
	term.environ = []string{
		"HYDRASTORE_ADDRESS=" + strings.TrimPrefix(public.URL, "http://"), "HYDRASTORE_LOGIN_FILE=" + term.login,
	}
	return term
}

// run runs one command line, split at spaces.
func (x *terminal) run(line string) (stdout, stderr string, code int) {
	x.t.Helper()
	var out, errs strings.Builder
	program := cli.Program{
		Args:    strings.Fields(line),
		Environ: x.environ,
		Stdin:   strings.NewReader(x.stdin),
		Stdout:  &out,
		Stderr:  &errs,
		Version: "v1.2.3",
	}
	code = program.Run(x.t.Context())
	return out.String(), errs.String(), code
}

// must runs a command line that must succeed.
func (x *terminal) must(line string) string {
	x.t.Helper()
	stdout, stderr, code := x.run(line)
	if code != cli.ExitOK {
		x.t.Fatalf("%s: got exit code %d, want 0\n%s", line, code, stderr)
	}
	return stdout
}
