package storelog_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

// distantStore is a store that each read and write reaches after half of a round trip.
type distantStore struct {
	storelog.Store
	roundTrip time.Duration
}

func (s distantStore) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	time.Sleep(s.roundTrip / 2)
	defer time.Sleep(s.roundTrip / 2)
	return s.Store.Get(ctx, names...)
}

func (s distantStore) Put(
	ctx context.Context, name string, value []byte, expected string, o ...storelog.WriteOption,
) (string, error) {
	time.Sleep(s.roundTrip / 2)
	defer time.Sleep(s.roundTrip / 2)
	return s.Store.Put(ctx, name, value, expected, o...)
}

func (s distantStore) Delete(ctx context.Context, name, expected string, o ...storelog.WriteOption) error {
	time.Sleep(s.roundTrip / 2)
	defer time.Sleep(s.roundTrip / 2)
	return s.Store.Delete(ctx, name, expected, o...)
}

// stallingStore stalls after its first claim, until another server has deleted that claim.
type stallingStore struct {
	storelog.Store
	once *sync.Once
}

func (s stallingStore) Put(
	ctx context.Context, name string, value []byte, expected string, o ...storelog.WriteOption,
) (string, error) {
	version, err := s.Store.Put(ctx, name, value, expected, o...)
	if name == "priority" && err == nil {
		s.once.Do(func() {
			for exists := true; exists; {
				records, _, err := s.Get(ctx, name)
				exists = err == nil && records[0].Version == version
			}
		})
	}
	return version, err
}

func TestPriority_BusyServerDoesNotStarveDistantOne(t *testing.T) {
	t.Parallel()
	store := memory.New(time.Now)
	writeBesideBusyServer(t, store, distantStore{store, 20 * time.Millisecond})
}

func TestPriority_ServerClaimsAgainAfterItsClaimHasExpired(t *testing.T) {
	t.Parallel()
	store := memory.New(time.Now)
	writeBesideBusyServer(t, store, stallingStore{distantStore{store, 20 * time.Millisecond}, new(sync.Once)})
}

// writeBesideBusyServer writes and compacts through a server whose view of the store is slow, while another one never
// pauses.
func writeBesideBusyServer(t *testing.T, store, slow storelog.Store) {
	near := start(t, distantStore{store, 200 * time.Microsecond}, snapshotEvery(1<<30))
	far := newServer(t, slow, snapshotEvery(1))
	far.confirm(t)
	near.submit(t, policy("web"))

	ctx, stop := context.WithCancel(t.Context())
	var busy sync.WaitGroup
	defer busy.Wait()
	defer stop()
	for range 2 {
		busy.Go(func() {
			for ctx.Err() == nil {
				_, _, _ = near.Submit(ctx, policy("web"))
			}
		})
	}
	for i := range 3 {
		limited, cancel := context.WithTimeout(ctx, 30*time.Second)
		_, _, err := far.Submit(limited, login(named("user", i), "web"))
		cancel()
		if err != nil {
			t.Fatalf("write %d of the distant server: %v", i, err)
		}
	}
	limited, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := far.Compact(limited); err != nil {
		t.Errorf("compaction by the distant server: %v", err)
	}
}

// changeWithoutPause swaps a record until ctx is done, and returns the longest time for one change.
func changeWithoutPause(ctx context.Context, store distantStore) (longest time.Duration) {
	priority := storelog.NewHeadPriority(store)
	var version string
	swap := func() bool {
		next, err := store.Put(ctx, "head", []byte{1}, version)
		if err == nil {
			version = next
		}
		return err == nil
	}
	reread := func() {
		if records, _, err := store.Get(ctx, "head"); err == nil {
			version = records[0].Version
		}
	}
	for ctx.Err() == nil {
		time.Sleep(store.roundTrip) // for the entry
		began := time.Now()
		priority.Change(ctx, swap, reread)
		longest = max(longest, time.Since(began))
	}
	return longest
}

func TestPriority_ManyBusyServersDoNotStarveDistantOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		store := memory.New(time.Now)
		longest := make([]time.Duration, 16)
		var servers sync.WaitGroup
		for i := range longest {
			roundTrip := time.Millisecond + time.Duration(i)*37*time.Microsecond
			if i >= 12 {
				roundTrip += 4 * time.Millisecond
			}
			servers.Go(func() { longest[i] = changeWithoutPause(ctx, distantStore{store, roundTrip}) })
		}
		servers.Wait()
		if got := slices.Max(longest); got > 600*time.Millisecond {
			t.Errorf("a change took %v of simulated time", got)
		}
	})
}

func TestPriority_ClaimOfFailedServerIsDeleted(t *testing.T) {
	t.Parallel()
	store := memory.New(time.Now)
	a := start(t, store, nil)
	if _, err := store.Put(t.Context(), "priority", []byte{1}, ""); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the deletion of the claim", func() bool {
		_, _, _ = a.Submit(t.Context(), policy("web"))
		records, _, err := store.Get(t.Context(), "priority")
		return err == nil && records[0].Version == ""
	})
}
