package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (h *fixture) patchAda(key session.Key, body string, want int) {
	h.t.Helper()
	if r := h.do(request{method: "PATCH", target: "/v1/users/ada", body: body, key: key}); r.StatusCode != want {
		h.t.Fatalf("%s: got %d, want %d", body, r.StatusCode, want)
	}
}

func TestGroups_FollowAccount(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	delegated, err := h.service.Delegate(t.Context(),
		contract.Call{Key: h.user, Audience: session.SiteAudience("example.com")},
		session.DelegationRequest{Label: "job"})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		patch, groups, email string
		statuses             map[string]int
	}{
		{`{"groups":["site ops","finance","admin"],"email":"ada@example.org"}`, "admin,finance,site%20ops", "ada@example.org",
			map[string]int{
				"group=finance": 204, "group=site+ops": 204, "group=hr,finance": 204, "group=hr": 403, "group=fin": 403,
				"group=Finance": 403, "group=user": 403, "role=admin": 403, "group=finance&policy=staff": 403,
				"group=finance,": 400, "group=,": 400, "group=": 400, "group=hr&optional=true": 400,
			}},
		{`{"groups":["hr"]}`, "hr", "ada@example.org", map[string]int{"group=finance": 403, "group=hr": 204}},
		{`{"email":""}`, "hr", "", map[string]int{"group=hr": 204}},
		{`{"groups":[]}`, "", "", map[string]int{"group=hr": 403}},
	} {
		h.patchAda(h.admin, step.patch, http.StatusOK)
		for _, key := range []session.Key{h.user, delegated.Key} {
			bearer := map[string]string{"Authorization": "Bearer " + key.Reveal()}
			header := h.forward("GET", "", bearer).Header
			for name, want := range map[string]string{"Remote-Groups": step.groups, "Remote-Email": step.email} {
				if got := header[name]; len(got) != 1 || got[0] != want {
					t.Errorf("after %s: got %s %q, want %q", step.patch, name, got, want)
				}
			}
			for query, want := range step.statuses {
				if got := h.forward("GET", "?"+query, bearer).StatusCode; got != want {
					t.Errorf("after %s, %s: got %d, want %d", step.patch, query, got, want)
				}
			}
		}
	}
}

func TestGroups_OnlyAdminsAssignThem(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.patchAda(h.admin, `{"groups":["admin"]}`, http.StatusOK)
	const ownPassword = `"password":"another long password","current_password":"` + password + `"`
	for _, change := range []string{`"groups":["ops"]`, `"email":"root@example.org"`} {
		h.patchAda(h.user, "{"+change+"}", http.StatusForbidden)
		h.patchAda(h.user, "{"+change+","+ownPassword+"}", http.StatusForbidden)
	}
	h.patchAda(h.admin, `{"groups":["a,b"]}`, http.StatusBadRequest)
	h.patchAda(h.admin, `{"email":"ada"}`, http.StatusBadRequest)
	h.patchAda(h.admin, `{"groups":["`+strings.Repeat("g", 129)+`"]}`, http.StatusBadRequest)
}

func TestForwardAuth_RedirectsToForbiddenPage(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(c *api.Config) { c.CookieName, c.LoginPage, c.ForbiddenPage = "sid", "/login", "/denied" })
	for _, test := range []struct{ query, mode, want string }{
		{"&redirect=true", "navigate", "/denied?return_to=%2Fbooks"},
		{"&redirect=true", "cors", ""},
		{"&redirect=true&login=/own", "navigate", ""},
		{"", "navigate", "/denied?return_to=%2Fbooks"}, // for nginx
	} {
		r := h.forward("GET", "?group=finance"+test.query, map[string]string{
			"Cookie": "__Host-sid=" + h.siteKey("ada").Reveal(), "Sec-Fetch-Mode": test.mode, "X-Forwarded-Uri": "/books",
		})
		status := http.StatusFound
		if test.want == "" || test.query == "" {
			status = http.StatusForbidden
		}
		if got := r.Header.Get("Location"); r.StatusCode != status || got != test.want {
			t.Errorf("%+v: got %d to %q", test, r.StatusCode, got)
		}
	}
}
