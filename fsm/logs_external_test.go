//go:build integration

package fsm_test

import (
	"context"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamodbtest"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

// timedStore reports the test's time.
type timedStore struct {
	storelog.Store
	clock *manualClock
}

func (s timedStore) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	records, _, err := s.Store.Get(ctx, names...)
	return records, s.clock.Wall(), err
}

// overExternalStores returns replicas over Redis and DynamoDB.
func overExternalStores(t *testing.T, clock *manualClock) (logs []*replica) {
	t.Helper()
	server, err := redistest.Start(t.Context(), t.TempDir(), redistest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	store, err := redis.Open(
		context.WithoutCancel(t.Context()),
		redis.Config{Address: server.Address(), Timeout: time.Minute},
	)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	logs = append(logs, overStore(t, "Redis", timedStore{store, clock}, clock))
	table := dynamodbtest.Open(t, dynamodbtest.Start(t).Table(t))
	t.Cleanup(func() { _ = table.Close() })
	logs = append(logs, overStore(t, "DynamoDB", timedStore{table, clock}, clock))
	return logs
}
