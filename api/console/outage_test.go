package console_test

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// If the quorum is lost right after the login, the browser still gets its key. The session is not orphaned, and the
// cluster page is available.
func TestLogin_QuorumLostAfterwards(t *testing.T) {
	t.Parallel()
	h := newWrappedFixture(t, nodetest.Options{}, func(s *nodetest.Server) console.Service { return &lostAfterLogin{s} })
	b := h.admin()
	if h.service.SessionCount() != 1 {
		t.Errorf("got %d sessions, want 1", h.service.SessionCount())
	}
	b.get("").want(t, http.StatusServiceUnavailable, "The cluster is unavailable", "A majority of the servers",
		`href="/console">Try again`, `href="/console/cluster"`)
	b.get("/policy?name=default").want(t, http.StatusServiceUnavailable, `href="/console/policy?name=default">Try again`)
	b.post(console.Path+"/end", url.Values{"user": {"ada"}}).want(t, http.StatusServiceUnavailable, "Request failed")
	b.get("/cluster").want(t, http.StatusOK, "one")
}

// lostAfterLogin is a service that loses its quorum after the first login.
type lostAfterLogin struct{ *nodetest.Server }

func (s *lostAfterLogin) Login(ctx context.Context, c contract.Call, l session.Login) (session.IssuedSession, error) {
	issued, err := s.Server.Login(ctx, c, l)
	s.SetHook(func(_ context.Context, method string, c contract.Call) error {
		if c.Consistency == contract.Local || method == "ClusterStatus" { // neither needs a quorum
			return nil
		}
		return contract.ErrNoQuorum()
	})
	return issued, err
}

func (s *lostAfterLogin) GetPolicy(ctx context.Context, c contract.Call, name string) (session.PolicyResult, error) {
	return session.PolicyResult{}, contract.ErrNoQuorum()
}

// Retrying a login that timed out results in one session, not two.
func TestLogin_RetryAfterTimeout(t *testing.T) {
	t.Parallel()
	h := newWrappedFixture(t, nodetest.Options{},
		func(s *nodetest.Server) console.Service { return &timeoutOnce{Server: s} })
	b := &browser{fixture: h}
	form := url.Values{"user": {"root"}, "password": {password}}
	p := b.post(loginPage, form)
	p.want(t, http.StatusGatewayTimeout, "Log in again: this does not create a second session.")
	for _, n := range p.elements(t, func(n *html.Node) bool { return attribute(n, "name") == "attempt" }) {
		form.Set("attempt", attribute(n, "value"))
	}
	b.post(loginPage, form).wantRedirect(t, console.Path)
	b.get("").want(t, http.StatusOK, "this console")
	if h.service.SessionCount() != 1 {
		t.Errorf("got %d sessions, want 1", h.service.SessionCount())
	}
}

// timeoutOnce is a service whose first login succeeds but reports a timeout.
type timeoutOnce struct {
	*nodetest.Server
	was bool
}

func (s *timeoutOnce) Login(ctx context.Context, c contract.Call, l session.Login) (session.IssuedSession, error) {
	issued, err := s.Server.Login(ctx, c, l)
	if !s.was && err == nil {
		s.was = true
		return session.IssuedSession{}, contract.ErrOutcomeUnknown()
	}
	return issued, err
}

// The page reports the outage before the user types a password, and names a diagnostic command.
func TestLoginPage_NoQuorum(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	h.service.SetReady(contract.ErrNoQuorum())
	b := &browser{fixture: h}
	b.get("/login").want(t, http.StatusServiceUnavailable, "a majority of the servers is unreachable",
		"<code>hydrastore cluster members --socket PATH</code>", `name="password"`)
}

// A restoring cluster has no users yet, so all pages report the restore.
func TestConsole_DuringRestore(t *testing.T) {
	t.Parallel()
	from, to := newFixture(t, nodetest.Options{}), newFixture(t, nodetest.Options{})
	b, file := to.admin(), &bytes.Buffer{}
	if _, err := from.service.Migrate(t.Context(), operator,
		session.MigrationStep{Kind: session.MigrationClose}); err != nil {
		t.Fatal(err)
	}
	backup, err := from.service.Backup(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Release()
	if err := backup.WriteBackup(file); err != nil {
		t.Fatal(err)
	}
	options := session.RestoreOptions{Sessions: session.KeepSessions, Migration: session.MigrationRestore, Replace: true}
	if _, err := to.service.Restore(t.Context(), operator, file, options); err != nil {
		t.Fatal(err)
	}
	for _, view := range []string{"", "/user?name=ada", "/activity", "/cluster", "/login"} {
		b.get(view).want(t, http.StatusServiceUnavailable, "being moved into it", "<code>hydrastore migrate</code>")
	}
}

// With storage.shared_sessions false, the pages name the node whose sessions they list, and a user who is logged in on
// another node can still be logged out.
func TestConsole_NodeLocalSessions(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{NodeLocalSessions: true})
	b := h.admin()
	b.get("").want(t, http.StatusOK, "Sessions are local to each server. This list is from one,")
	b.get("/user?name=ada").want(t, http.StatusOK, "Not logged in at one.", "Revoke all sessions")
	b.get("/end?user=ada").want(t, http.StatusOK, "revoked immediately: 0 on one, and any on other servers.")
	b.get("/cluster").want(t, http.StatusOK, "Sessions of this server")
	h.logIn(session.Login{User: "ada"})
	b.post(console.Path+"/end", url.Values{"user": {"ada"}}).wantRedirect(t, "/console?ended=1")
}

// The page starts with whether users can log in and how many failures are tolerated.
func TestCluster_Verdict(t *testing.T) {
	t.Parallel()
	peer := session.Member{ID: "n1", Name: "one", Role: session.Peer, State: session.Alive, Applied: 7, LastContact: -1}
	other := session.Member{ID: "n2", Name: "two", Role: session.Peer, State: session.Alive, Healthy: true,
		LastContact: time.Minute}
	voter := session.Member{ID: "n1", Name: "one", Role: "follower", State: session.Alive, Applied: 7, LastContact: -1}
	lost := session.Member{ID: "n2", Name: "two", Role: "follower", State: "unreachable", LastContact: -1}
	for name, test := range map[string]struct {
		status session.ClusterStatus
		want   []string
		not    string
	}{
		"store": {session.ClusterStatus{NodeID: "n1", Healthy: true, Members: []session.Member{peer, other}},
			[]string{"The servers share a store.", "While the store is available, one server is enough."}, "cannot log in"},
		"store away": {session.ClusterStatus{NodeID: "n1", Members: []session.Member{peer, other}},
			[]string{"This server cannot reach the shared store.", "cannot use the store", "unknown"}, "healthy"},
		"no majority": {session.ClusterStatus{NodeID: "n1", Members: []session.Member{voter, lost}},
			[]string{"The cluster has no leader.", "two is unreachable.", "waits for a leader"}, "up to date"},
		"restore": {session.ClusterStatus{NodeID: "n1", LeaderID: "n1", Phase: session.PhaseRestoring,
			Members: []session.Member{voter}}, []string{"The cluster is closed", "A backup,"}, "keeps working"},
		"migration": {session.ClusterStatus{NodeID: "n1", LeaderID: "n1", Phase: session.PhaseClosed,
			Members: []session.Member{voter}}, []string{"<code>hydrastore cluster open --socket PATH</code>"}, "keeps working"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newWrappedFixture(t, nodetest.Options{},
				func(s *nodetest.Server) console.Service { return &fixedStatus{s, test.status} })
			p := h.admin().get("/cluster")
			p.want(t, http.StatusOK, test.want...)
			if strings.Contains(p.content(), test.not) {
				t.Errorf("the page contains %q:\n%s", test.not, p.content())
			}
		})
	}
}

// fixedStatus is a service that reports a fixed cluster status.
type fixedStatus struct {
	*nodetest.Server
	status session.ClusterStatus
}

func (s *fixedStatus) ClusterStatus(context.Context, contract.Call) (session.ClusterStatus, error) {
	return s.status, nil
}
