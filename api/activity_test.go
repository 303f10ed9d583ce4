package api_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// The responses match openapi.yaml and require an admin.
func TestOverview(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	get := func(target string) request { return request{method: "GET", target: target, key: h.admin} }
	steps := read[struct {
		StepS int `json:"step_s"`
		Items []struct{ Logins, Sessions int }
	}](t, h.do(get("/v1/activity")), 200)
	if steps.StepS != 600 || len(steps.Items) != 1 || steps.Items[0].Logins == 0 {
		t.Errorf("activity: %+v", steps)
	}
	history := read[struct {
		Audited    bool
		NextCursor *string `json:"next_cursor"`
	}](t, h.do(get("/v1/users/ada/history?limit=5")), 200)
	if history.Audited || history.NextCursor != nil {
		t.Errorf("history: %+v", history)
	}
	found := read[page[struct{ User string }]](t, h.do(get("/v1/sessions?user_prefix=AD")), 200)
	if len(found.Items) == 0 || found.Items[0].User != "ada" {
		t.Errorf("search: %+v", found)
	}
	if p := wantProblem(t, h.do(get("/v1/sessions?user_prefix=%20")), 400, session.CodeInvalid); p.Field != "user_prefix" {
		t.Errorf("an empty search: %+v", p)
	}
	h.advance(time.Minute)
	preview := request{method: "POST", target: "/v1/policies/default/preview", body: `{"idle_timeout_s":30}`, key: h.admin}
	would := read[struct {
		Policy    struct{ Version uint64 }
		Sessions  int
		EndNow    int `json:"expire_now"`
		EndSooner int `json:"expire_sooner"`
	}](t, h.do(preview), 200)
	if would.EndNow == 0 || would.EndNow+would.EndSooner != would.Sessions {
		t.Errorf("preview: %+v", would)
	}
	preview.headers = map[string]string{"If-Match": `"99"`}
	wantProblem(t, h.do(preview), 412, session.CodeVersionMismatch)
	for _, r := range []request{get("/v1/activity"), get("/v1/users/ada/history"),
		{method: "POST", target: "/v1/policies/default/preview", body: `{}`}} {
		r.key = h.user
		wantProblem(t, h.do(r), 403, session.CodeForbidden)
	}
}
