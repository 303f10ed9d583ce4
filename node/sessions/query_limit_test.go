package sessions_test

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// Only a few histories, searches and previews run at once, and other requests are not blocked.
func TestQueryLimit_LeavesCapacityForChecks(t *testing.T) {
	t.Parallel()
	entered, release := make(chan struct{}, 100), make(chan struct{})
	s := nodetest.New(t, nodetest.Options{
		History: func(context.Context, session.HistoryQuery) (session.HistoryPage, error) {
			entered <- struct{}{}
			<-release
			return session.HistoryPage{}, nil
		},
	})
	operator := contract.Call{Operator: true}
	slots := (max(1, runtime.GOMAXPROCS(0)/2) + 1) / 2 // one caller gets half of the node's
	results := make(chan error, slots)
	for range slots {
		go func() {
			_, err := s.History(t.Context(), operator, session.HistoryQuery{User: "ada"})
			results <- err
		}()
		<-entered
	}
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := s.ListSessions(short, operator, session.Filter{UserPrefix: "a"}, session.PageRequest{})
	if session.CodeOf(err) != session.CodeOverloaded {
		t.Errorf("one search more: got %v", err)
	}
	if _, err := s.ListSessions(t.Context(), operator, session.Filter{User: "ada"}, session.PageRequest{}); err != nil {
		t.Errorf("a list that needs no search: got %v", err)
	}
	close(release)
	for range slots {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
	if _, err := s.ListSessions(t.Context(), operator, session.Filter{UserPrefix: "a"},
		session.PageRequest{}); err != nil {
		t.Errorf("a search afterwards: got %v", err)
	}
}
