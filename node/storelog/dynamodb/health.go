package dynamodb

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// tableHealth is the last known state of the table; nil = available.
type tableHealth struct{ state atomic.Pointer[session.Error] }

// Ready implements storelog.Store.
func (s *Store) Ready() error {
	if e := s.health.state.Load(); e != nil {
		return e
	}
	return s.checkContextAndClockSkew(context.Background())
}

func (s *Store) watchHealth(ctx context.Context) {
	ticker := time.NewTicker(s.config.HealthInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.checkHealth(ctx)
		}
	}
}

// checkHealth reads a nonexistent item and logs changes of the table's state.
func (s *Store) checkHealth(ctx context.Context) {
	_, err := s.getOne(ctx, "health")
	if err == nil && s.clock.skew() != 0 {
		err = s.checkContextAndClockSkew(ctx)
	}
	before := s.health.state.Load()
	var e *session.Error
	switch {
	case err == nil:
		s.health.state.Store(nil)
		if before != nil {
			s.config.Logger.Info("DynamoDB is available")
		}
	case errors.As(err, &e) && ctx.Err() == nil:
		s.health.state.Store(e)
		if before == nil || before.Message != e.Message {
			s.config.Logger.Error("DynamoDB is unavailable", "reason", e.Message, "err", err)
		}
	}
}
