package console_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestUsers_SearchAndPagination(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	var even []string
	for i := range 240 { // more than the service reads at once
		u := session.NewUser{Name: fmt.Sprintf("user%03d", i)}
		if i%2 == 0 {
			u.Email, u.Groups, even = u.Name+"@Even.example", []string{"even"}, append(even, u.Name)
		}
		if _, err := h.service.CreateUser(t.Context(), operator, u); err != nil {
			t.Fatal(err)
		}
	}
	b := h.admin()
	for address, want := range map[string][]string{
		"/users?q=EVEN.ex": even, "/group?name=even": even, "/users?q=ER239": {"user239"}, "/users?q=%00": nil,
		"/group?name=Even": nil,
	} {
		p := b.get(address)
		got := p.userNames(t)
		for strings.Contains(p.content(), "Next page") {
			p = b.click(p, "Next page")
			got = append(got, p.userNames(t)...)
		}
		p.want(t, http.StatusOK)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
	b.get("/groups").want(t, http.StatusOK, `<td class="figure">120<`)
}

func TestGroups_ListIsBounded(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	for i := range 5 {
		u := session.NewUser{Name: fmt.Sprint("user", i)}
		for j := range contract.MaxListedGroups / 4 {
			u.Groups = append(u.Groups, fmt.Sprint(i, "-", j))
		}
		if _, err := h.service.CreateUser(t.Context(), operator, u); err != nil {
			t.Fatal(err)
		}
	}
	p := h.admin().get("/groups")
	p.want(t, http.StatusOK, "More groups exist")
	if got := strings.Count(p.content(), "/console/group?name="); got != contract.MaxListedGroups {
		t.Errorf("got %d groups", got)
	}
}

func TestSession_ShowsDetailsAndChildren(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{AuditFile: filepath.Join(t.TempDir(), "audit.log")})
	if _, err := h.service.UpdateUser(t.Context(), operator, "ada",
		session.UserChange{Groups: &[]string{"ops"}}); err != nil {
		t.Fatal(err)
	}
	call := contract.Call{
		Audience: session.SiteAudience("login.example"), UserAgent: "Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0",
	}
	parent, err := h.service.Login(t.Context(), call, session.Login{User: "ada", Password: password})
	if err != nil {
		t.Fatal(err)
	}
	call.Key = parent.Key
	code, err := h.service.IssueSiteCode(t.Context(), call,
		contract.SiteHandoff{Site: "wiki.example", Challenge: contract.SiteChallenge("v")})
	if err != nil {
		t.Fatal(err)
	}
	child, err := h.service.RedeemSiteCode(t.Context(), contract.Call{Audience: session.SiteAudience("wiki.example")},
		code, "v")
	if err != nil {
		t.Fatal(err)
	}
	other := h.logIn(session.Login{User: "ada", Attributes: session.Attributes{"a": []byte(`"personal data"`)}})
	b := h.admin()
	b.get("").want(t, http.StatusOK, "at login.example", "at wiki.example")
	p := b.get("/session?id=" + parent.ID.String())
	p.want(t, http.StatusOK, "the site login.example", "Firefox on Linux", "<dd>password</dd>", ">ops</a>",
		"<dd>30 min</dd>", "<dd>12 h</dd>", child.ID.String(), "logged in with a password")
	if strings.Contains(p.content(), other.ID.String()) {
		t.Error("an unrelated session is listed as a child")
	}
	b.get("/session?id="+child.ID.String()).want(t, http.StatusOK, "the site wiki.example", parent.ID.String(),
		"logged in at a site, by single sign-on")
	if strings.Contains(b.get("/session?id="+other.ID.String()).text, "personal data") {
		t.Error("the page shows an attribute")
	}
	b.submit("/session?id="+parent.ID.String(), "Revoke", nil).
		want(t, http.StatusOK, "<h1>ada</h1>", "1 session revoked.", "the session at the login host ended")
	b.get("/session?id="+child.ID.String()).want(t, http.StatusNotFound)
}

func TestAuditLog_Search(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{AuditFile: filepath.Join(t.TempDir(), "audit.log")}) // at 03:04
	var ada session.IssuedSession
	for _, name := range []string{"grace", "hedy", "ada"} { // at 03:09, 03:14 and 03:19
		if err := h.service.Log.Advance(5 * time.Minute); err != nil {
			t.Fatal(err)
		}
		ada = h.logIn(session.Login{User: name})
	}
	b := h.admin()
	for query, want := range map[string]string{
		"":                       "root ada hedy grace ada root",
		"q=ADA":                  "ada ada",
		"q=" + ada.ID.String():   "ada",
		"event=user_created":     "ada root",
		"q=root&event=login":     "root",
		"since=2026-01-02T03:10": "root ada hedy",
		"until=2026-01-02T03:10": "grace ada root",
		"event=cluster_closed":   "",
		"q=&event=&since=2026-01-02T03:10&until=2026-01-02T03:15": "hedy",
	} {
		p := b.get("/audit?" + query)
		p.want(t, http.StatusOK, "of the server <b>one</b>", "whole cluster")
		if got := strings.Join(strings.Fields(strings.Join(p.userNames(t), " ")), " "); got != want {
			t.Errorf("%q: got events of %q, want %q", query, got, want)
		}
	}
	for _, query := range []string{"event=unknown", "since=yesterday", "before=!"} {
		b.get("/audit?"+query).want(t, http.StatusBadRequest)
	}
}

func TestAuditLog_StatesItsLimits(t *testing.T) {
	t.Parallel()
	newFixture(t, nodetest.Options{}).admin().get("/audit").want(t, http.StatusOK, "keeps no audit log")
	partial := func(context.Context, session.HistoryQuery) (session.HistoryPage, error) {
		return session.HistoryPage{LeaderOnly: true, Lagging: true, Next: "next", ReadBackTo: nodetest.Start()}, nil
	}
	p := newFixture(t, nodetest.Options{History: partial}).admin().get("/audit?event=login")
	p.want(t, http.StatusOK, "only while it is the leader", "No events back to 2 January 2026",
		"The newest events are missing", "/console/audit?before=next&amp;event=login")
	if strings.Contains(p.content(), "whole cluster") {
		t.Error("the page claims to be complete")
	}
}
