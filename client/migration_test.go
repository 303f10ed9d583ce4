package client_test

import (
	"net/http/httptest"
	"testing"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// newOperator serves a service with one admin to an operator.
func newOperator(t *testing.T) (*nodetest.Server, *client.Client, session.Key) {
	t.Helper()
	service := nodetest.New(t, nodetest.Options{})
	admin := service.AddUser(t, "root", password, session.RoleAdmin)
	server := httptest.NewServer(handler(t, service, true))
	t.Cleanup(server.Close)
	return service, newClient(t, client.Config{Addresses: []string{server.URL}}), admin
}

func TestMoves(t *testing.T) {
	t.Parallel()
	_, from, admin := newOperator(t)
	service, to, _ := newOperator(t)
	ctx := t.Context()
	step := func(c *client.Client, s session.MoveStep, code session.Code, want session.MovePhase) session.Moving {
		t.Helper()
		got, err := c.Move(ctx, s)
		if session.CodeOf(err) != code || got.Phase != want {
			t.Errorf("%+v: got %+v, %v", s, got, err)
		}
		return got
	}

	got, err := from.Moving(ctx)
	if err != nil || got.Phase != session.MoveOpen || !got.At.IsZero() || got.Users != 1 || got.Sessions != 1 ||
		got.Number != 0 {
		t.Errorf("got %+v, %v", got, err)
	}
	closed := step(from, session.MoveStep{Kind: session.MoveClose}, "", session.MoveClosed)
	if !closed.At.Equal(nodetest.Start()) || closed.Index == "" || closed.Number != 1 {
		t.Errorf("got %+v", closed)
	}
	step(from, session.MoveStep{Kind: session.MoveClose}, "", session.MoveClosed)
	step(from, session.MoveStep{Kind: session.MoveReopen, Number: 1}, session.CodeConflict, "")

	backup, err := from.Backup(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	restored, err := to.Restore(ctx, backup, session.RestoreOptions{
		Sessions: session.KeepSessions, Move: session.FillForMove, Replace: true,
	})
	if err != nil || restored.Origin == "" || restored.Filling == 0 || restored.Sessions != 1 {
		t.Fatalf("got %+v, %v", restored, err)
	}
	if left := step(from, session.MoveStep{Kind: session.MoveLeave, Number: 2, Target: "new"}, "",
		session.MoveMoved); left.Target != "new" {
		t.Errorf("got %+v", left)
	}
	finish := session.MoveStep{
		Kind: session.MoveFinish, Origin: restored.Origin, Number: restored.Filling, Users: restored.Users,
		Sessions: restored.Sessions + 1,
	}
	step(to, finish, session.CodeConflict, "")
	finish.Sessions--
	if done := step(to, finish, "", session.MoveOpen); done.Origin != restored.Origin {
		t.Errorf("got %+v", done)
	}
	if !service.Opens(admin) {
		t.Error("a key has not moved with its session")
	}

	step(from, session.MoveStep{Kind: session.MoveReopen}, session.CodeConflict, "")
	step(from, session.MoveStep{Kind: session.MoveReopen, Force: true}, "", session.MoveOpen)
	step(from, session.MoveStep{Kind: "jump"}, session.CodeInvalid, "")
}
