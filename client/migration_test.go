package client_test

import (
	"net/http/httptest"
	"testing"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// newOperator serves the operator API of a service with one admin.
func newOperator(t *testing.T) (*nodetest.Server, *client.Client, session.Key) {
	t.Helper()
	service := nodetest.New(t, nodetest.Options{})
	admin := service.AddUser(t, "root", password, session.RoleAdmin)
	server := httptest.NewServer(handler(t, service, true))
	t.Cleanup(server.Close)
	return service, newClient(t, client.Config{Addresses: []string{server.URL}}), admin
}

func TestMigration(t *testing.T) {
	t.Parallel()
	_, from, admin := newOperator(t)
	service, to, _ := newOperator(t)
	ctx := t.Context()
	step := func(
		c *client.Client, s session.MigrationStep, code session.Code, want session.MigrationPhase,
	) session.MigrationStatus {
		t.Helper()
		got, err := c.Migrate(ctx, s)
		if session.CodeOf(err) != code || got.Phase != want {
			t.Errorf("%+v: got %+v, %v", s, got, err)
		}
		return got
	}

	got, err := from.MigrationStatus(ctx)
	if err != nil || got.Phase != session.PhaseOpen || !got.At.IsZero() || got.Users != 1 || got.Sessions != 1 ||
		got.Number != 0 {
		t.Errorf("got %+v, %v", got, err)
	}
	closed := step(from, session.MigrationStep{Kind: session.MigrationClose}, "", session.PhaseClosed)
	if !closed.At.Equal(nodetest.Start()) || closed.Index == "" || closed.Number != 1 {
		t.Errorf("got %+v", closed)
	}
	step(from, session.MigrationStep{Kind: session.MigrationClose}, "", session.PhaseClosed)
	step(from, session.MigrationStep{Kind: session.MigrationReopen, Number: 1}, session.CodeConflict, "")

	backup, err := from.Backup(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	restored, err := to.Restore(ctx, backup, session.RestoreOptions{
		Sessions: session.KeepSessions, Migration: session.MigrationRestore, Replace: true,
	})
	if err != nil || restored.Origin == "" || restored.RestoreNumber == 0 || restored.Sessions != 1 {
		t.Fatalf("got %+v, %v", restored, err)
	}
	if left := step(from, session.MigrationStep{Kind: session.MigrationLeave, Number: 2, Target: "new"}, "",
		session.PhaseMigrated); left.Target != "new" {
		t.Errorf("got %+v", left)
	}
	finish := session.MigrationStep{
		Kind: session.MigrationFinish, Origin: restored.Origin, Number: restored.RestoreNumber, Users: restored.Users,
		Sessions: restored.Sessions + 1,
	}
	step(to, finish, session.CodeConflict, "")
	finish.Sessions--
	if done := step(to, finish, "", session.PhaseOpen); done.Origin != restored.Origin {
		t.Errorf("got %+v", done)
	}
	if !service.HasSession(admin) {
		t.Error("a key was not migrated with its session")
	}

	step(from, session.MigrationStep{Kind: session.MigrationReopen}, session.CodeConflict, "")
	step(from, session.MigrationStep{Kind: session.MigrationReopen, Force: true}, "", session.PhaseOpen)
	step(from, session.MigrationStep{Kind: "jump"}, session.CodeInvalid, "")
}
