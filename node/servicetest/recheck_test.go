package servicetest_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const recheckInterval, confirmationLifetime = 5 * time.Minute, 20 * time.Minute

// searchableDirectory accepts every password. Its rechecks return the present grant, or err.
type searchableDirectory struct {
	adminDirectory
	grant auth.GrantedPermissions
	err   error
}

func (d *searchableDirectory) RecheckInterval() time.Duration { return d.grant.RecheckIn }

func (d *searchableDirectory) Authenticate(context.Context, string, string) (auth.GrantedPermissions, error) {
	return d.grant, nil
}

func (d *searchableDirectory) Recheck(context.Context, string) (auth.GrantedPermissions, error) {
	return d.grant, d.err
}

// recheckFixture has the directory's user ada, who is an admin in the group ops, under the policy staff.
type recheckFixture struct {
	factorFixture
	server    *nodetest.Server
	directory *searchableDirectory
	browser   contract.Call
}

func newRecheckFixture(t *testing.T, interval time.Duration) recheckFixture {
	d := &searchableDirectory{grant: auth.GrantedPermissions{
		Roles: []session.Role{session.RoleAdmin}, Policies: []string{"staff"},
		Info: session.UserInfo{Groups: []string{"ops"}}, ValidFor: confirmationLifetime, RecheckIn: interval,
	}}
	s := nodetest.New(t, nodetest.Options{
		Authenticators: []auth.Authenticator{d}, AuditFile: filepath.Join(t.TempDir(), "audit.log"),
	})
	f := recheckFixture{factorFixture: newFactorFixture(t, s), server: s, directory: d}
	_, err := s.PutPolicy(t.Context(), byOperator, "staff",
		session.PolicyChange{IdleTimeout: new(4 * time.Hour), PermanentAllowed: new(true)})
	f.want("create a policy", err, nil)
	f.browser = f.callOf(s.Login(t.Context(), f.from, session.Login{User: "ada", Password: factorPassword}))
	return f
}

func (f recheckFixture) permanentKey() (session.IssuedSession, error) {
	return f.s.Login(f.Context(), contract.Call{}, session.Login{User: "ada", Password: factorPassword, Permanent: true})
}

// pass lets d pass, with the rechecks that are due meanwhile.
func (f recheckFixture) pass(d time.Duration) {
	f.Helper()
	for range d / recheckInterval {
		f.want("advance", f.server.Log.Advance(recheckInterval), nil)
		f.want("recheck", f.server.RecheckDueUsers(f.Context()), nil)
	}
}

func (f recheckFixture) wantEnded(cause string, calls ...contract.Call) {
	f.Helper()
	for _, c := range calls {
		_, err := f.s.Peek(f.Context(), c)
		f.want("a check", err, session.ErrUnauthenticated())
	}
	testutil.Eventually(f.T, "the cause "+cause+" in the history", func() error {
		page, err := f.server.History(f.Context(), byOperator, session.HistoryQuery{User: "ada"})
		hasCause := func(e session.HistoryEvent) bool {
			return e.Cause == cause && strings.Contains(e.Description, "directory")
		}
		if err == nil && !slices.ContainsFunc(page.Events, hasCause) {
			return errors.New("no event has it")
		}
		return err
	})
}

// wantDelay checks the metric on which the alert for paused rechecks depends.
func (f recheckFixture) wantDelay(want time.Duration) {
	f.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.server.Sessions.Collectors()...)
	families, err := registry.Gather()
	f.want("gather", err, nil)
	got := -1.0
	for _, family := range families {
		if family.GetName() == "hydrastore_revalidation_delay_seconds" {
			got = family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	if got != want.Seconds() {
		f.Errorf("got a delay of %v s, want %v", got, want)
	}
}

func TestRecheck_PausesWithoutShareOfFullDisk(t *testing.T) {
	t.Parallel()
	f := newRecheckFixture(t, recheckInterval)
	f.server.Log.LimitShares(1)
	f.pass(recheckInterval)
	f.directory.err = auth.ErrRejected
	f.want("advance", f.server.Log.Advance(recheckInterval), nil)
	if err := f.server.RecheckDueUsers(t.Context()); !errors.Is(err, contract.ErrNoSpace) {
		t.Errorf("got %v, want %v", err, contract.ErrNoSpace)
	}
	_, err := f.s.Peek(t.Context(), f.browser)
	f.want("a check during the pause", err, nil)
	f.want("advance", f.server.Log.Advance(time.Minute), nil)
	f.wantDelay(time.Minute)

	f.server.Log.LimitShares(0)
	f.want("recheck", f.server.RecheckDueUsers(t.Context()), nil)
	_, err = f.s.Peek(t.Context(), f.browser)
	f.want("a check after the pause", err, session.ErrUnauthenticated())
	f.wantDelay(0)
}

func TestRecheck_ConfirmedUserKeepsSessionsAndLosesRights(t *testing.T) {
	t.Parallel()
	f := newRecheckFixture(t, recheckInterval)
	program := f.callOf(f.permanentKey())
	f.directory.grant.Roles, f.directory.grant.Info.Groups = []session.Role{session.RoleBackup}, []string{"hr"}
	f.pass(2 * confirmationLifetime)
	for _, c := range []contract.Call{f.browser, program} {
		got, err := f.s.Peek(t.Context(), c)
		if err != nil || slices.Contains(got.Roles, session.RoleAdmin) || !slices.Equal(got.Groups, []string{"hr"}) {
			t.Errorf("got the roles %v and the groups %v, %v; want no admin in hr", got.Roles, got.Groups, err)
		}
		if !got.ExpiresAt.IsZero() && got.ExpiresAt.Sub(got.At) <= confirmationLifetime {
			t.Errorf("got the expiry %v, want that of the policy", got.ExpiresAt)
		}
	}
	f.directory.grant.Policies = nil
	f.pass(recheckInterval)
	f.wantEnded("not_allowed", f.browser, program)
}

func TestRecheck_RefusalEndsSessionsAndSuspendsSiteKeys(t *testing.T) {
	t.Parallel()
	for cause, refusal := range map[string]error{"refused": auth.ErrRejected, "not_allowed": auth.ErrNotAllowed} {
		f := newRecheckFixture(t, recheckInterval)
		program := f.callOf(f.permanentKey())
		delegated := f.callOf(f.s.Delegate(t.Context(), program, session.DelegationRequest{Label: "job"}))
		key, err := f.server.CreateSiteKey(t.Context(), f.browser, contract.NewSiteKey{Site: "example.com", Label: "git"})
		f.want("create a site key", err, nil)
		siteKey := contract.Call{Key: key, Audience: session.SiteKeyAudience("example.com")}
		f.directory.err = refusal
		f.pass(recheckInterval)
		f.wantEnded(cause, f.browser, program, delegated)
		if got, err := f.s.Peek(t.Context(), siteKey); err != nil || !got.GroupsExpired {
			t.Errorf("%s: got %v, or a site key that is not suspended", cause, err)
		}
	}
}

func TestRecheck_UnknownOutcomeIsNoLogout(t *testing.T) {
	t.Parallel()
	f := newRecheckFixture(t, recheckInterval)
	program, outage := f.callOf(f.permanentKey()), errors.New("no response")
	wantUnconfirmed := func(want int) {
		t.Helper()
		_, err := f.s.Peek(t.Context(), f.browser)
		if got := f.server.Log.Stats().UnconfirmedSessions; err != nil || got != want {
			t.Fatalf("got %v and %d unconfirmed sessions, want %d", err, got, want)
		}
	}
	f.directory.err = outage
	f.pass(confirmationLifetime - 2*recheckInterval)
	wantUnconfirmed(2)
	f.directory.err = nil
	f.pass(recheckInterval)
	wantUnconfirmed(0)

	f.directory.err = outage
	f.pass(confirmationLifetime - recheckInterval)
	wantUnconfirmed(2)
	f.pass(recheckInterval)
	f.wantEnded("unconfirmed", f.browser, program)
}

func TestDirectory_WithoutSearchAccountSessionsExpire(t *testing.T) {
	t.Parallel()
	f := newRecheckFixture(t, 0)
	_, err := f.permanentKey()
	f.want("a permanent key", err, &session.Error{Code: session.CodeForbidden})
	f.pass(confirmationLifetime - recheckInterval)
	f.browser = f.callOf(f.s.Reauthenticate(t.Context(), f.browser, session.ReauthCredentials{Password: factorPassword}))
	f.pass(confirmationLifetime - recheckInterval)
	if got, err := f.s.Peek(t.Context(), f.browser); err != nil || got.ExpiresAt.Sub(got.At) != recheckInterval {
		t.Errorf("got %v and the expiry %v, want it in %v", err, got.ExpiresAt, recheckInterval)
	}
	f.pass(recheckInterval)
	f.wantEnded("unconfirmed", f.browser)
}

func TestRecheck_NodeYieldsAfterFailure(t *testing.T) {
	t.Parallel()
	f := newRecheckFixture(t, recheckInterval)
	f.want("add a node", f.server.Log.AddMember(t.Context(), "192.0.2.1:8701"), nil)
	f.directory.err = errors.New("no route")
	f.pass(recheckInterval)
	f.directory.err = auth.ErrRejected
	f.pass(recheckInterval)
	if !f.server.HasSession(f.browser.Key) {
		t.Error("the node has left the other one no time to take over")
	}
	f.pass(recheckInterval)
	f.wantEnded("refused", f.browser)
}
