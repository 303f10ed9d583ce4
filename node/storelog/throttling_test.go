package storelog_test

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// throttlingStore limits the bytes that are written in a second. A write counts at least 1 kB, as in DynamoDB.
type throttlingStore struct {
	storelog.Store
	bytes       *rate.Limiter
	throttledAt atomic.Pointer[time.Time]
}

func newThrottlingStore(bytesPerSecond int) *throttlingStore {
	bytes := rate.NewLimiter(rate.Limit(bytesPerSecond), bytesPerSecond)
	return &throttlingStore{Store: memory.New(time.Now), bytes: bytes}
}

func (s *throttlingStore) IsThrottled() bool {
	at := s.throttledAt.Load()
	return at != nil && time.Since(*at) < time.Second
}

func (s *throttlingStore) take(bytes int) error {
	if s.bytes.AllowN(time.Now(), max(bytes, 1000)) {
		return nil
	}
	s.throttledAt.Store(new(time.Now()))
	return &session.Error{Code: session.CodeOverloaded, Message: "throttled"}
}

func (s *throttlingStore) Put(
	ctx context.Context, name string, value []byte, expected string, o ...storelog.WriteOption,
) (string, error) {
	if err := s.take(len(value)); err != nil {
		return "", err
	}
	return s.Store.Put(ctx, name, value, expected, o...)
}

func TestThrottling_SlowsDownOnlyLargeWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(t, newThrottlingStore(2_000_000), nil)
		s.submit(t, policy("web"))
		end := time.Now().Add(10 * time.Second)
		var flood sync.WaitGroup
		flood.Go(func() {
			large := login("eve", "web")
			large.GetCreateSession().UserAgent = strings.Repeat("x", 150_000)
			for ; time.Now().Before(end); time.Sleep(time.Millisecond) {
				_, _, _ = s.Submit(t.Context(), large)
			}
		})
		logout := &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{}}}
		logouts := 0
		for ; time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			if _, _, err := s.Submit(t.Context(), logout); err != nil && session.CodeOf(err) != session.CodeInvalid {
				t.Errorf("a logout beside the flood: %v", err)
				break
			}
			logouts++
		}
		flood.Wait()
		if logouts < 500 {
			t.Errorf("got %d logouts in 10 s, want most of 1,000", logouts)
		}
	})
}

func TestThrottling_WriteIsRetriedUntilItsDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := newThrottlingStore(2_000_000)
		s := start(t, store, nil)
		store.bytes.SetBurst(0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := s.Submit(ctx, policy("web")); session.CodeOf(err) != session.CodeOverloaded || s.knows("web") {
			t.Errorf("got %v, want overloaded and no effect", err)
		}
		time.AfterFunc(time.Second, func() { store.bytes.SetBurst(2_000_000) })
		if _, _, err := s.Submit(t.Context(), policy("web")); err != nil {
			t.Errorf("a write that is throttled for a second: %v", err)
		}
	})
}

// meteredStore counts the bytes of snapshot parts that are written, and of all records that are deleted.
type meteredStore struct {
	storelog.Store
	throttled        atomic.Bool
	written, deleted atomic.Int64
}

func (s *meteredStore) IsThrottled() bool { return s.throttled.Load() }

func (s *meteredStore) Put(
	ctx context.Context, name string, value []byte, expected string, o ...storelog.WriteOption,
) (string, error) {
	if strings.HasPrefix(name, "part/") {
		s.written.Add(int64(len(value)))
	}
	return s.Store.Put(ctx, name, value, expected, o...)
}

func (s *meteredStore) Delete(ctx context.Context, name, version string, o ...storelog.WriteOption) error {
	if records, _, err := s.Get(ctx, name); err == nil {
		s.deleted.Add(int64(len(records[0].Value)))
	}
	return s.Store.Delete(ctx, name, version, o...)
}

func TestThrottling_SlowsDownCompaction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := &meteredStore{Store: memory.New(time.Now)}
		s := newServer(t, store, snapshotEvery(2))
		s.confirm(t)
		s.submit(t, policy("web"))
		// compact returns the bytes that a compaction has written and deleted, and its duration.
		compact := func(throttled bool) (written, deleted int64, took time.Duration) {
			for range 100 {
				c := login(rand.Text(), "web")
				c.GetCreateSession().UserAgent = strings.Repeat("x", 200)
				s.submit(t, c)
			}
			store.throttled.Store(throttled)
			defer store.throttled.Store(false)
			began := time.Now()
			if err := s.Compact(t.Context()); err != nil {
				t.Fatal(err)
			}
			return store.written.Swap(0), store.deleted.Swap(0), time.Since(began)
		}
		for range 2 {
			if _, _, took := compact(false); took != 0 {
				t.Errorf("without throttling: a compaction paused for %v", took)
			}
		}
		written, deleted, took := compact(true) // the first that deletes both entries and a snapshot
		if rate := float64(written+deleted) / took.Seconds(); rate < 490_000 || rate > 510_000 {
			t.Errorf("wrote %d and deleted %d bytes in %v, want 500 kB a second", written, deleted, took)
		}
	})
}

// readThrottlingStore also limits the bytes of snapshot parts that are read.
type readThrottlingStore struct{ *throttlingStore }

func (s readThrottlingStore) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	records, now, err := s.Store.Get(ctx, names...)
	for i, record := range records {
		if !strings.HasPrefix(names[i], "part/") {
			continue
		}
		if err := s.take(len(record.Value)); err != nil {
			return nil, now, err
		}
	}
	return records, now, err
}

func TestThrottling_SnapshotCanExceedBurstCapacity(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := newThrottlingStore(100_000_000)
		writer := newServer(t, store, snapshotEvery(2))
		writer.confirm(t)
		writer.submit(t, policy("web"))
		for range 1500 {
			c := login(rand.Text(), "web")
			c.GetCreateSession().UserAgent = strings.Repeat(rand.Text(), 9)
			writer.submit(t, c)
		}
		store.bytes.SetLimit(300_000)
		store.bytes.SetBurst(300_000)
		_ = writer.Compact(t.Context()) // the cleanup may be throttled
		if writer.metric(t, "store_snapshots_total") != 1 || store.throttledAt.Load() == nil {
			t.Fatal("want a snapshot that was written in spite of throttling")
		}
		wantEqual(t, writer, newServer(t, readThrottlingStore{store}, nil))
	})
}
