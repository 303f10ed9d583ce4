package service_test

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// TestSearchesLeaveRoomForChecks: however many histories, searches and previews are asked for, few run at once. All
// else goes on.
func TestSearchesLeaveRoomForChecks(t *testing.T) {
	t.Parallel()
	entered, release := make(chan struct{}, 100), make(chan struct{})
	s := nodetest.New(t, nodetest.Options{
		History: func(context.Context, session.HistoryQuery) (session.History, error) {
			entered <- struct{}{}
			<-release
			return session.History{}, nil
		},
	})
	operator, places := session.Call{Operator: true}, max(1, runtime.GOMAXPROCS(0)/2)
	answers := make(chan error, places)
	for range places {
		go func() {
			_, err := s.History(t.Context(), operator, session.HistoryQuery{User: "ada"})
			answers <- err
		}()
		<-entered
	}
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := s.ListSessions(short, operator, session.Filter{UserPrefix: "a"}, session.Page{})
	if session.CodeOf(err) != session.CodeUnavailable {
		t.Errorf("one search more: got %v", err)
	}
	if _, err := s.ListSessions(t.Context(), operator, session.Filter{User: "ada"}, session.Page{}); err != nil {
		t.Errorf("a list that needs no search: got %v", err)
	}
	close(release)
	for range places {
		if err := <-answers; err != nil {
			t.Error(err)
		}
	}
	if _, err := s.ListSessions(t.Context(), operator, session.Filter{UserPrefix: "a"}, session.Page{}); err != nil {
		t.Errorf("a search afterwards: got %v", err)
	}
}
