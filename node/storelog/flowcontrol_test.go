package storelog_test

import (
	"context"
	"slices"
	"strconv"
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
	"github.com/hydrastore/hydrastore/session"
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

// narrowStore reads 2.9 MB a second. It fails the test if a read exceeds the default call timeout.
type narrowStore struct {
	storelog.Store
	t *testing.T
}

func (s narrowStore) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	const callTimeout = time.Second
	records, now, err := s.Store.Get(ctx, names...)
	var transfer time.Duration
	for _, r := range records {
		transfer += time.Duration(len(r.Value)) * 350 * time.Nanosecond
	}
	if transfer > callTimeout {
		s.t.Errorf("a read of %d records takes %v", len(names), transfer)
	}
	time.Sleep(transfer)
	return records, now, err
}

// largeWriteBytes nearly fill an entry.
const largeWriteBytes = 185_000

// writeOf returns a command of about the given size, which the state machine rejects.
func writeOf(bytes int) *fsmpb.Command {
	c := login("eve", "web")
	c.GetCreateSession().UserAgent = strings.Repeat("x", bytes)
	return c
}

// flood submits commands of the given size until the test ends: at most 1,000 or 18 MB a second.
func (s *serverRecord) flood(t *testing.T, bytes int) {
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	pause := max(time.Millisecond, time.Duration(bytes)*54*time.Nanosecond)
	writer.Go(func() {
		for c := writeOf(bytes); t.Context().Err() == nil; time.Sleep(pause) {
			if _, _, err := s.Submit(t.Context(), c); err != nil && t.Context().Err() == nil {
				t.Error(err)
			}
		}
	})
}

func TestFlowControl_LargeWritesWaitForServerThatReadsSlowly(t *testing.T) {
	t.Parallel()
	for _, bytes := range []int{7000, largeWriteBytes} {
		t.Run(strconv.Itoa(bytes), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				store := memory.New(time.Now)
				writer := start(t, store, nil)
				slow := newServer(t, narrowStore{store, t}, func(c *storelog.Config) { c.RequestTimeout = time.Minute })
				slow.confirm(t)
				slow.submit(t, policy("web")) // registers the server
				writer.flood(t, bytes)
				slow.readWithin(t, 1500*time.Millisecond) // the writer begins at full speed
				slow.readWithin(t, 500*time.Millisecond)
			})
		})
	}
}

// readWithin fails the test if one of the reads in the next 5 s exceeds a limit. The time must be simulated.
func (s *serverRecord) readWithin(t *testing.T, limit time.Duration) {
	t.Helper()
	for end := time.Now().Add(5 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		began := time.Now()
		s.confirm(t)
		if took := time.Since(began); took > limit {
			t.Fatalf("a read took %v, want at most %v", took, limit)
		}
	}
}

func TestCatchUp_FirstOneReadsInPartsAndReportsNoLag(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(time.Now)
		writer := start(t, store, nil)
		for range 20 {
			if _, _, err := writer.Submit(t.Context(), writeOf(largeWriteBytes)); err != nil {
				t.Fatal(err)
			}
		}
		slow := newServer(t, narrowStore{store, t}, nil)
		if got, want := slow.confirm(t), writer.AppliedIndex(); got != want {
			t.Errorf("got the index %d, want %d", got, want)
		}
		if records, _, err := store.Get(t.Context(), "lag"); err != nil || records[0].Version != "" {
			t.Errorf("got %v and %v, want no record", records, err)
		}
	})
}

// brokenLink lets each read of entries time out.
type brokenLink struct{ storelog.Store }

func (s brokenLink) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	if strings.HasPrefix(names[0], "entry/") {
		time.Sleep(time.Second)
		return nil, time.Time{}, session.Errorf(session.CodeUnavailable, "the store did not respond")
	}
	return s.Store.Get(ctx, names...)
}

func TestFlowControl_ServerWhoseReadsFailStopsReportingLag(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(time.Now)
		writer := start(t, store, nil)
		broken := newServer(t, brokenLink{store}, func(c *storelog.Config) { c.RequestTimeout = 70 * time.Second })
		broken.confirm(t)
		if _, _, err := writer.Submit(t.Context(), writeOf(largeWriteBytes)); err != nil {
			t.Fatal(err)
		}
		var reader sync.WaitGroup
		reader.Go(func() { _, _, _ = broken.ConfirmRead(t.Context()) })
		time.Sleep(500 * time.Millisecond)
		var reported []int
		for second := range 70 {
			if records, _, err := store.Get(t.Context(), "lag"); err != nil || records[0].Version != "" {
				reported = append(reported, second)
			}
			time.Sleep(time.Second)
		}
		reader.Wait()
		time.Sleep(2 * time.Second) // for the last read
		if len(reported) < 4 || len(reported) > 10 || slices.Max(reported) < 60 {
			t.Errorf("got a record in the seconds %v, want it in the first few, and again after a minute", reported)
		}
	})
}

// slowSnapshots delays each read of a snapshot's parts.
type slowSnapshots struct {
	storelog.Store
	delay time.Duration
}

func (s slowSnapshots) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	if strings.HasPrefix(names[0], "part/") {
		select {
		case <-time.After(s.delay):
		case <-ctx.Done():
		}
	}
	return s.Store.Get(ctx, names...)
}

// startBesideFlood starts a server whose reads of a snapshot take the given time, while another writes without a pause.
func startBesideFlood(t *testing.T, delay time.Duration) *serverRecord {
	t.Helper()
	store := memory.New(time.Now)
	writer := start(t, store, func(c *storelog.Config) { c.SnapshotBytes = 4 << 20 })
	writer.flood(t, largeWriteBytes)
	time.Sleep(time.Second)
	return launch(t, slowSnapshots{store, delay}, func(c *storelog.Config) { c.RequestTimeout = time.Minute })
}

func TestFlowControl_LargeWritesWaitForServerThatCompactionHasOvertaken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		startBesideFlood(t, time.Second).confirm(t)
		if took := time.Since(began); took > 6*time.Second {
			t.Errorf("the start took %v of simulated time, want two attempts", took)
		}
	})
}

func TestCatchUp_CompactionIsNoLossOfLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := startBesideFlood(t, 5*time.Second)
		time.Sleep(45 * time.Second)
		if err := slow.Ready(); err == nil || !strings.Contains(err.Error(), "compact the log before") {
			t.Errorf("got %v, want the compaction as the reason", err)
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
		expensive.Go(func() { written = writer.writeExpensively(t, 3*time.Second) })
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
