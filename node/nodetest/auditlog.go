package nodetest

import (
	"context"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

// auditLog is a Server's audit log; nil = none.
type auditLog struct {
	file string
	*audit.Log
}

func openAuditLog(t T, file string, logger *slog.Logger) *auditLog {
	t.Helper()
	if file == "" {
		return nil
	}
	opened, err := audit.Open(audit.Config{File: file, CheckpointFile: file + ".mark", Node: nodeID, Logger: logger})
	if err != nil {
		t.Fatalf("open the audit log: %v", err)
	}
	t.Cleanup(func() {
		if err := opened.Close(context.Background()); err != nil {
			t.Errorf("close the audit log: %v", err)
		}
	})
	return &auditLog{file, opened}
}

func (l *auditLog) entry(a *fsm.ApplyResult) {
	if l != nil {
		l.RecordAppliedEntry(a.Index, audit.EntryTime{ClockMS: a.ClockMS, WallOffset: a.WallOffset}, a.Events)
	}
}

// history returns a function that queries the audit log as a node does.
func (l *auditLog) history() func(context.Context, session.HistoryQuery) (session.HistoryPage, error) {
	if l == nil {
		return nil
	}
	return func(ctx context.Context, q session.HistoryQuery) (session.HistoryPage, error) {
		if err := l.WaitWritten(ctx); err != nil {
			return session.HistoryPage{}, err
		}
		return audit.ReadHistory(ctx, l.file, q, 0)
	}
}
