package api_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/session"
)

type migrationResponse struct {
	Phase              string
	Origin, Target, At *string
	Number             *uint64
	Users, Sessions    int
}

// Only the operator can close a cluster; an admin cannot.
func TestMigration_OperatorOnly(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for _, r := range []request{
		{method: "GET", target: "/v1/cluster/migration"}, {method: "POST", target: "/v1/cluster/migration", body: `{"step":"close"}`},
	} {
		wantProblem(t, h.do(r), 401, session.CodeUnauthenticated)
		for _, key := range []session.Key{h.user, h.trusted, h.admin} {
			r.key = key
			wantProblem(t, h.do(r), 403, session.CodeForbidden)
		}
		r.key, r.operator = session.Key{}, true
		if got := h.do(r); r.method == "GET" && got.StatusCode != 200 {
			t.Errorf("%s %s: the operator got %d", r.method, r.target, got.StatusCode)
		}
	}
}

func TestMigration_Steps(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	get := request{method: "GET", target: "/v1/cluster/migration", operator: true}
	step := func(body string) request {
		return request{method: "POST", target: "/v1/cluster/migration", body: body, operator: true}
	}
	got := read[migrationResponse](t, h.do(get), 200)
	if got.Phase != "open" || got.Origin != nil || got.At != nil || got.Number != nil || got.Target != nil ||
		got.Users != 3 ||
		got.Sessions != 3 {
		t.Errorf("got %+v", got)
	}
	got = read[migrationResponse](t, h.do(step(`{"step":"close"}`)), 200)
	if got.Phase != "closed" || got.At == nil || got.Number == nil || *got.Number != 1 {
		t.Errorf("closed: %+v", got)
	}
	wantProblem(t, h.do(step(`{"step":"leave","number":7,"target":"new"}`)), 409, session.CodeConflict)
	got = read[migrationResponse](t, h.do(step(`{"step":"leave","number":1,"target":"new"}`)), 200)
	if got.Phase != "migrated" || got.Target == nil || *got.Target != "new" {
		t.Errorf("left: %+v", got)
	}
	wantProblem(t, h.do(step(`{"step":"open"}`)), 409, session.CodeConflict)
	if got = read[migrationResponse](t, h.do(step(`{"step":"open","force":true}`)), 200); got.Phase != "open" {
		t.Errorf("opened: %+v", got)
	}
	wantProblem(
		t,
		h.do(step(`{"step":"finish","origin":"old","number":1,"users":1,"sessions":3}`)),
		409,
		session.CodeConflict,
	)
}

func TestMigration_InvalidSteps(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for _, c := range []struct{ body, field string }{
		{`{}`, "step"},
		{`{"step":"jump"}`, "step"},
		{`{"step":"finish","users":-1.5}`, "users"},
		{`{"step":"close","cat":true}`, "cat"},
		{`{"step":"open","number":"1"}`, "number"},
	} {
		r := request{method: "POST", target: "/v1/cluster/migration", body: c.body, operator: true}
		if p := wantProblem(t, h.do(r), 400, session.CodeInvalid); p.Field != c.field {
			t.Errorf("%s: got field %q, want %q", c.body, p.Field, c.field)
		}
	}
}
