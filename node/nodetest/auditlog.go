package nodetest

import (
	"context"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

// trail is the audit trail of a Server; nil = it keeps none.
type trail struct {
	file string
	*audit.Trail
}

func openTrail(t T, file string, logger *slog.Logger) *trail {
	t.Helper()
	if file == "" {
		return nil
	}
	opened, err := audit.Open(audit.Config{File: file, Mark: file + ".mark", Node: nodeID, Logger: logger})
	if err != nil {
		t.Fatalf("open the audit trail: %v", err)
	}
	t.Cleanup(func() {
		if err := opened.Close(context.Background()); err != nil {
			t.Errorf("close the audit trail: %v", err)
		}
	})
	return &trail{file, opened}
}

func (l *trail) entry(a *fsm.Applied) {
	if l != nil {
		l.Entry(a.Index, a.ClockMS, a.Events)
	}
}

// history reads what is written, as a node does.
func (l *trail) history() func(context.Context, session.HistoryQuery) (session.History, error) {
	if l == nil {
		return nil
	}
	return func(ctx context.Context, q session.HistoryQuery) (session.History, error) {
		if err := l.Written(ctx); err != nil {
			return session.History{}, err
		}
		return audit.History(ctx, l.file, q)
	}
}
