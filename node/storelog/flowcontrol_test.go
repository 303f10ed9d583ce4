package storelog_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

// writeExpensively submits logins that declare 10 ms of work each, for d of simulated time.
func (s *serverRecord) writeExpensively(t *testing.T, d time.Duration) (written int) {
	t.Helper()
	ctx := batching.WithWork(t.Context(), 10*time.Millisecond)
	for end := time.Now().Add(d); time.Now().Before(end); written++ {
		if _, _, err := s.Submit(ctx, login(named("user", written), "web")); err != nil {
			t.Error(err)
			break
		}
	}
	return written
}

func TestFlowControl_ExpensiveWritesWaitForLaggingServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(time.Now)
		writer := start(t, store, nil)
		writer.submit(t, policy("web"))
		slow := newServer(t, store, func(c *storelog.Config) { c.RequestTimeout = time.Hour })
		slow.confirm(t)
		slow.applyTime = 4 * time.Millisecond // the writer can append an entry every millisecond
		var longestRead time.Duration
		var reader sync.WaitGroup
		reader.Go(func() {
			for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
				began := time.Now()
				if _, _, err := slow.ConfirmRead(t.Context()); err != nil {
					t.Error(err)
				}
				longestRead = max(longestRead, time.Since(began))
				time.Sleep(time.Millisecond)
			}
		})
		written := writer.writeExpensively(t, 10*time.Second)
		reader.Wait()
		if longestRead > time.Second || written < 500 {
			t.Errorf("during %d writes, a read at the slow server took %v of simulated time", written, longestRead)
		}
	})
}

// narrowStore reads 5 MB a second.
type narrowStore struct{ storelog.Store }

func (s narrowStore) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	records, now, err := s.Store.Get(ctx, names...)
	for _, r := range records {
		time.Sleep(time.Duration(len(r.Value)) * 200 * time.Nanosecond)
	}
	return records, now, err
}

func TestFlowControl_LargeWritesWaitForServerThatReadsSlowly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(time.Now)
		writer := start(t, store, nil)
		writer.submit(t, policy("web"))
		slow := newServer(t, narrowStore{store}, func(c *storelog.Config) { c.RequestTimeout = time.Hour })
		slow.confirm(t)
		end := time.Now().Add(5 * time.Second)
		var flood sync.WaitGroup
		defer flood.Wait()
		flood.Go(func() {
			large := login("eve", "web")
			large.GetCreateSession().UserAgent = strings.Repeat("x", 150_000)
			for ; time.Now().Before(end); time.Sleep(5 * time.Millisecond) { // up to 30 MB a second
				_, _, _ = writer.Submit(t.Context(), large)
			}
		})
		for ; time.Now().Before(end); time.Sleep(time.Millisecond) {
			began := time.Now()
			slow.confirm(t)
			if took := time.Since(began); took > 2*time.Second {
				t.Fatalf("a read at the slow server took %v of simulated time", took)
			}
		}
	})
}

func TestFlowControl_ServersShareOneMinimumRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const period, wantWrites = time.Minute, 300 // 5 % of the time, in writes of 10 ms
		store := memory.New(time.Now)
		servers := []*serverRecord{start(t, store, nil), start(t, store, nil), start(t, store, nil)}
		servers[0].submit(t, policy("web"))
		slow := newServer(t, store, func(c *storelog.Config) { c.RequestTimeout = time.Hour })
		slow.confirm(t)
		for i := range period / time.Second * 10 { // a backlog for the whole period
			servers[0].submit(t, login(named("earlier", int(i)), "web"))
		}
		slow.applyTime = 110 * time.Millisecond
		var catchUp, writers sync.WaitGroup
		catchUp.Go(func() { slow.confirm(t) })
		time.Sleep(time.Second)
		var written atomic.Int64
		for _, s := range servers {
			writers.Go(func() { written.Add(int64(s.writeExpensively(t, period))) })
			time.Sleep(300 * time.Millisecond) // so that their holds end at different times
		}
		writers.Wait()
		catchUp.Wait()
		slow.applyTime = 0
		if got := written.Load(); got < wantWrites*9/10 || got > wantWrites*11/10 {
			t.Errorf("got %d writes, want about %d", got, wantWrites)
		}
	})
}

func TestFlowControl_LagRecordOutlastsCatchUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(time.Now)
		writer := start(t, store, nil)
		slow := newServer(t, store, nil)
		slow.confirm(t)
		for i := range 20 {
			writer.submit(t, policy(named("p", i)))
		}
		slow.applyTime = 10 * time.Millisecond
		slow.confirm(t)
		for _, want := range []bool{true, false} {
			time.Sleep(150 * time.Millisecond)
			records, _, err := store.Get(t.Context(), "lag")
			if err != nil || (records[0].Version != "") != want {
				t.Errorf("after a catch-up of 200 ms: got %v and %v, want a record: %v", records, err, want)
			}
		}
	})
}

func TestFlowControl_LagHoldsOnlyExpensiveGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(time.Now)
		writer := start(t, store, nil)
		writer.submit(t, policy("web"))
		if _, err := store.Put(t.Context(), "lag", []byte{1}, ""); err != nil {
			t.Fatal(err)
		}
		var written int
		var expensive sync.WaitGroup
		expensive.Go(func() { written = writer.writeExpensively(t, 2*time.Second) })
		time.Sleep(100 * time.Millisecond)

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		logout := &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{}}}
		if _, index, err := writer.Submit(ctx, logout); err != nil || index > 10 {
			t.Errorf("another group's write: index %d, %v; want it right after the first 50 ms of work", index, err)
		}
		expensive.Wait()
		if written < 500 {
			t.Errorf("got %d writes, want the full rate once the record of the failed server is deleted", written)
		}
		if held := writer.metric(t, "flow_control_seconds_total"); held < 0.5 {
			t.Errorf("the metric counts %g s, want the hold of about a second", held)
		}
	})
}
