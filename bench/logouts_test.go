package main

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// Uses the installed Redis.
func TestLogoutSessions_CountOnlyAcknowledgedAsUndone(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	p, err := (&testbed{dir: t.TempDir()}).start(ctx, "redis-single")
	if err != nil {
		t.Fatal(err)
	}
	defer p.stop()
	options, err := redis.ParseURL(p.urls[0])
	if err != nil {
		t.Fatal(err)
	}
	s := logoutSessions{redis.NewClient(options), make([]bool, 5)}
	defer s.client.Close()
	want := func(row logoutRow) {
		t.Helper()
		if got, err := s.count(ctx); err != nil || got != row {
			t.Errorf("got %+v, %v; want %+v", got, err, row)
		}
	}
	if err := s.create(ctx); err != nil {
		t.Fatal(err)
	}
	s.logOut(ctx, time.Millisecond, false)
	want(logoutRow{Acknowledged: 5})
	if err := s.create(ctx); err != nil { // like a failover to a stale replica
		t.Fatal(err)
	}
	s.acknowledged[0] = false
	want(logoutRow{Acknowledged: 4, Undone: 4})
	s.client.FlushAll(ctx)
	if got, err := s.count(ctx); err == nil {
		t.Errorf("an empty server: got %+v, want an error", got)
	}
}
