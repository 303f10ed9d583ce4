package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/session"
)

// grow adds sessions to a cluster, one per user. Millions of logins would take an hour, so it takes a backup, adds the
// sessions with the cluster's state machine, and restores the result. Existing keys stay valid.
func grow(ctx context.Context, operator *client.Client, sessions int) error {
	file, err := os.CreateTemp("", "hydrastore-bench-*.backup")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if err := extendBackup(ctx, operator, sessions, file); err != nil {
		return fmt.Errorf("add sessions to a backup: %w", err)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	keep := session.RestoreOptions{Sessions: session.KeepSessions}
	if _, err := operator.Restore(ctx, file, keep); err != nil {
		return fmt.Errorf("restore the backup with more sessions: %w", err)
	}
	return nil
}

func extendBackup(ctx context.Context, operator *client.Client, sessions int, to io.Writer) error {
	from, err := operator.Backup(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	read, err := backup.NewReader(from)
	if err != nil {
		return err
	}
	machine := fsm.New(fsm.Options{})
	if err := read.Restore(machine, encryption.Keyring{}); err != nil {
		return err
	}
	const batch = 1000
	for sessions > 0 && ctx.Err() == nil {
		n := min(batch, sessions)
		if err := logIn(machine, n); err != nil {
			return err
		}
		sessions -= n
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	state := machine.Snapshot()
	defer state.Release()
	return backup.Write(to, read.Info.Cluster, state, encryption.Keyring{})
}

// logIn applies a log entry that logs in new users.
func logIn(machine *fsm.Machine, users int) error {
	const term = 1
	commands := make([]*fsmpb.Command, users)
	for i := range commands {
		random := make([]byte, len(session.KeyHash{})+len(session.ID{}))
		_, _ = rand.Read(random) // never fails
		create := &fsmpb.CreateSession{
			KeyHash: random[:len(session.KeyHash{})], Id: random[len(session.KeyHash{}):],
			User: fmt.Sprintf("bulk-%x", random[:5]), Trusted: true, Policy: bulk,
			Caller: &fsmpb.Caller{System: true},
		}
		commands[i] = &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: create}}
	}
	entry := fsmpb.Entry{
		FormatLevel: machine.FormatLevel(), ClockMs: machine.ClockMS(), Epoch: term,
		Batches: []*fsmpb.Batch{{OriginNode: "bench", Incarnation: 1, Number: 1, Commands: commands}},
	}
	data, err := entry.MarshalVT()
	if err != nil {
		return err
	}
	applied, err := machine.Apply(machine.Index()+1, term, data)
	if err != nil {
		return err
	}
	for _, r := range applied.Batches[0].Results {
		if r.GetRejection() != nil {
			return fmt.Errorf("login rejected: %v", r.GetRejection())
		}
	}
	return nil
}
