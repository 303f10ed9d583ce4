package wiring_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// The service needs only the Log interface: sessions are created and revoked over a log without Raft.
func TestService_WorksWithoutRaft(t *testing.T) {
	t.Parallel()
	const password = "correct-horse-battery"
	s, ctx := nodetest.New(t, nodetest.Options{AdminPassword: password}), t.Context()
	issued, err := s.Login(ctx, contract.Call{}, session.Login{User: "admin", Password: password})
	if err != nil {
		t.Fatal(err)
	}
	call := contract.Call{Key: issued.Key}
	if _, err := s.CreateUser(ctx, call, session.NewUser{Name: "ada", Password: "another-long-password"}); err != nil {
		t.Errorf("create a user: %v", err)
	}
	checked, err := s.Check(ctx, call)
	if err != nil || checked.User != "admin" {
		t.Errorf("check: user %q, %v; want admin", checked.User, err)
	}
	if list, err := s.ListSessions(ctx, call, session.Filter{}, session.PageRequest{}); err != nil ||
		len(list.Items) != 1 {
		t.Errorf("%d sessions, %v; want 1", len(list.Items), err)
	}
	call.MinIndex = checked.Index
	if _, err := s.Check(ctx, call); err != nil {
		t.Errorf("check from an index: %v", err)
	}
	s.Log.LoseEntries()
	if _, err := s.Check(ctx, call); session.CodeOf(err) != session.CodeHistoryMismatch {
		t.Errorf("check from an index of a log that has lost entries since: %v, want %s", err, session.CodeHistoryMismatch)
	}
	call.MinIndex = ""
	if _, err := s.Logout(ctx, call); err != nil {
		t.Errorf("log out: %v", err)
	}
	if _, err := s.Check(ctx, call); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("after the logout: %v, want %s", err, session.CodeUnauthenticated)
	}
}
