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
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// TestLoginBeforeAnOutage: if the majority is lost just after the log-in has made a session, the browser has its key.
// So the session is not left behind, and the page of the cluster can be seen.
func TestLoginBeforeAnOutage(t *testing.T) {
	t.Parallel()
	h := newHouseOver(t, nodetest.Options{}, func(s *nodetest.Server) nodetest.Service { return &lostAfterLogin{s} })
	b := h.admin()
	if h.service.Live() != 1 {
		t.Errorf("got %d sessions, want 1", h.service.Live())
	}
	b.get("").want(t, http.StatusServiceUnavailable, "The cluster cannot answer now", "No majority of the servers",
		`href="/console">Try again`, `href="/console/cluster"`)
	b.get("/policy?name=default").want(t, http.StatusServiceUnavailable, `href="/console/policy?name=default">Try again`)
	b.post(console.Path+"/end", url.Values{"user": {"ada"}}).want(t, http.StatusServiceUnavailable, "Not done")
	b.get("/cluster").want(t, http.StatusOK, "one")
}

// lostAfterLogin is a service whose majority is gone as soon as somebody has logged in.
type lostAfterLogin struct{ *nodetest.Server }

func (s *lostAfterLogin) Login(ctx context.Context, c session.Call, l session.Login) (session.Issued, error) {
	issued, err := s.Server.Login(ctx, c, l)
	s.SetHook(func(_ context.Context, method string, c session.Call) error {
		if c.Consistency == session.Local || method == "ClusterStatus" { // both need no majority
			return nil
		}
		return session.ErrNoQuorum()
	})
	return issued, err
}

func (s *lostAfterLogin) GetPolicy(ctx context.Context, c session.Call, name string) (session.PolicyResult, error) {
	return session.PolicyResult{}, session.ErrNoQuorum()
}

// TestLoginWithoutAnAnswer: who logs in again after an answer that did not come has one session, and not two.
func TestLoginWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	h := newHouseOver(t, nodetest.Options{}, func(s *nodetest.Server) nodetest.Service { return &lateOnce{Server: s} })
	b := &browser{house: h}
	form := url.Values{"user": {"root"}, "password": {password}}
	p := b.post(loginPage, form)
	p.want(t, http.StatusGatewayTimeout, "Log in again: that makes no second session.")
	for _, n := range p.elements(t, func(n *html.Node) bool { return attribute(n, "name") == "attempt" }) {
		form.Set("attempt", attribute(n, "value"))
	}
	b.post(loginPage, form).wantRedirect(t, console.Path)
	b.get("").want(t, http.StatusOK, "this console")
	if h.service.Live() != 1 {
		t.Errorf("got %d sessions, want 1", h.service.Live())
	}
}

// lateOnce is a service whose first log-in is done, and nobody hears of it in time.
type lateOnce struct {
	*nodetest.Server
	was bool
}

func (s *lateOnce) Login(ctx context.Context, c session.Call, l session.Login) (session.Issued, error) {
	issued, err := s.Server.Login(ctx, c, l)
	if !s.was && err == nil {
		s.was = true
		return session.Issued{}, session.ErrOutcomeUnknown()
	}
	return issued, err
}

// TestLoginPageDuringAnOutage says what is wrong before anybody types a password, and which command tells more.
func TestLoginPageDuringAnOutage(t *testing.T) {
	t.Parallel()
	h := newHouse(t, nodetest.Options{})
	h.service.SetReady(session.ErrNoQuorum())
	b := &browser{house: h}
	b.get("/login").want(t, http.StatusServiceUnavailable, "no majority of the servers answers",
		"<code>hydrastore cluster members --socket PATH</code>", `name="password"`)
}

// TestWhileSessionsAreBroughtIn: a cluster that is being filled knows nobody yet, so all pages say what is under way.
func TestWhileSessionsAreBroughtIn(t *testing.T) {
	t.Parallel()
	from, to := newHouse(t, nodetest.Options{}), newHouse(t, nodetest.Options{})
	b, file := to.admin(), &bytes.Buffer{}
	if _, err := from.service.Move(t.Context(), operator, session.MoveStep{Kind: session.MoveClose}); err != nil {
		t.Fatal(err)
	}
	backup, err := from.service.Backup(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Release()
	if err := backup.Save(file); err != nil {
		t.Fatal(err)
	}
	options := session.RestoreOptions{Sessions: session.KeepSessions, Move: session.FillForMove, Replace: true}
	if _, err := to.service.Restore(t.Context(), operator, file, options); err != nil {
		t.Fatal(err)
	}
	for _, view := range []string{"", "/user?name=ada", "/activity", "/cluster", "/login"} {
		b.get(view).want(t, http.StatusServiceUnavailable, "being moved into it", "<code>hydrastore migrate</code>")
	}
}

// TestServersWithSessionsOfTheirOwn: with storage.shared_sessions false the pages say whose sessions they show, and a
// person who is logged in elsewhere can still be logged out.
func TestServersWithSessionsOfTheirOwn(t *testing.T) {
	t.Parallel()
	h := newHouse(t, nodetest.Options{OwnSessions: true})
	b := h.admin()
	b.get("").want(t, http.StatusOK, "Each server has sessions of its own. These are those of one,")
	b.get("/user?name=ada").want(t, http.StatusOK, "Not logged in at one.", "End all sessions")
	b.get("/end?user=ada").want(t, http.StatusOK, "at every server: 0 at one, and those that other servers have.")
	b.get("/cluster").want(t, http.StatusOK, "Sessions of this server")
	h.logIn(session.Login{User: "ada"})
	b.post(console.Path+"/end", url.Values{"user": {"ada"}}).wantRedirect(t, "/console?ended=1")
}

// TestVerdictOnCluster: the page begins with whether people can log in, and what may still fail.
func TestVerdictOnCluster(t *testing.T) {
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
			[]string{"The servers share a store.", "While that serves, one server is enough."}, "nobody can log in"},
		"store away": {session.ClusterStatus{NodeID: "n1", Members: []session.Member{peer, other}},
			[]string{"The store that the servers share does not serve this one.", "cannot use the store", "unknown"}, "healthy"},
		"no majority": {session.ClusterStatus{NodeID: "n1", Members: []session.Member{voter, lost}},
			[]string{"No server leads.", "two does not answer.", "waits for a leader"}, "up to date"},
		"restore": {session.ClusterStatus{NodeID: "n1", LeaderID: "n1", Phase: session.MoveFilling,
			Members: []session.Member{voter}}, []string{"The cluster is closed", "A backup,"}, "keeps working"},
		"move": {session.ClusterStatus{NodeID: "n1", LeaderID: "n1", Phase: session.MoveClosed,
			Members: []session.Member{voter}}, []string{"<code>hydrastore cluster open --socket PATH</code>"}, "keeps working"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHouseOver(t, nodetest.Options{}, func(s *nodetest.Server) nodetest.Service { return &says{s, test.status} })
			p := h.admin().get("/cluster")
			p.want(t, http.StatusOK, test.want...)
			if strings.Contains(p.shown(), test.not) {
				t.Errorf("the page says %q:\n%s", test.not, p.shown())
			}
		})
	}
}

// says is a service whose cluster is as it is said to be.
type says struct {
	*nodetest.Server
	status session.ClusterStatus
}

func (s *says) ClusterStatus(context.Context, session.Call) (session.ClusterStatus, error) {
	return s.status, nil
}
