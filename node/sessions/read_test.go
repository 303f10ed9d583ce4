package sessions_test

import (
	"context"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// Every local read reports its age and does not touch the caller's key.
func TestLocalRead_ReportsAge(t *testing.T) {
	t.Parallel()
	const age = 700 * time.Millisecond
	s, ctx := nodetest.New(t, nodetest.Options{Age: age}), t.Context()
	admin := s.AddUser(t, "root", "a-long-password", session.RoleAdmin)
	if err := s.Log.Advance(time.Minute); err != nil { // past the touch window
		t.Fatal(err)
	}
	for name, read := range map[string]func(contract.Call) (session.ResponseMeta, error){
		"a user": func(c contract.Call) (session.ResponseMeta, error) {
			r, err := s.GetUser(ctx, c, "root")
			return r.ResponseMeta, err
		},
		"users": func(c contract.Call) (session.ResponseMeta, error) {
			r, err := s.ListUsers(ctx, c, session.PageRequest{})
			return r.ResponseMeta, err
		},
		"a policy": func(c contract.Call) (session.ResponseMeta, error) {
			r, err := s.GetPolicy(ctx, c, session.DefaultPolicyName)
			return r.ResponseMeta, err
		},
		"policies": func(c contract.Call) (session.ResponseMeta, error) {
			r, err := s.ListPolicies(ctx, c)
			return r.ResponseMeta, err
		},
		"limits": func(c contract.Call) (session.ResponseMeta, error) {
			r, err := s.GetLimits(ctx, c)
			return r.ResponseMeta, err
		},
		"sessions": func(c contract.Call) (session.ResponseMeta, error) {
			r, err := s.ListSessions(ctx, c, session.Filter{}, session.PageRequest{})
			return r.ResponseMeta, err
		},
	} {
		if got, err := read(contract.Call{Key: admin, Consistency: contract.Local}); err != nil || got.Age != age {
			t.Errorf("%s: age %v, %v; want %v", name, got.Age, err, age)
		}
	}
	if !s.LastUse(admin).Equal(nodetest.Start()) {
		t.Error("a local read was a use")
	}
}

// The leader has a quorum but the disks hang, so the log's time does not advance.
func TestMinIndexRead_FailsWhileExpiryLags(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	admin := s.AddUser(t, "root", "a-long-password", session.RoleAdmin)
	call := contract.Call{Key: admin}
	checked, err := s.Peek(t.Context(), call)
	if err != nil {
		t.Fatal(err)
	}
	call.MinIndex = checked.Index
	s.Log.Stall(checked.ExpiresAt.Sub(nodetest.Start()) - time.Second)
	if _, err := s.Peek(t.Context(), call); err != nil {
		t.Errorf("a second before the end: %v", err)
	}
	s.Log.Stall(time.Minute + 2*time.Second) // with the touch window
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := s.Peek(ctx, call); session.CodeOf(err) != session.CodeIndexTimeout {
		t.Errorf("after the end: %v, want %s", err, session.CodeIndexTimeout)
	}
}
