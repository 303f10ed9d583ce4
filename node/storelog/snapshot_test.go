package storelog_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/session"
)

func snapshotEvery(entries uint64) func(*configuration) {
	return func(c *configuration) { c.SnapshotEntries = entries }
}

func (s *serverRecord) awaitSnapshots(t *testing.T, n float64) {
	t.Helper()
	testutil.Eventually(t, "a snapshot", func() bool { return s.metric(t, "store_snapshots_total") >= n })
}

// rejectedLogin returns a command that adds 64 KiB to the log and nothing to the state.
func rejectedLogin() *fsmpb.Command { return login(strings.Repeat("x", 64<<10), "unknown") }

// A server that found a snapshot due checks again when it claims it, because another server may have written it since.
func TestSnapshot_NotWrittenTwice(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a, b := newServer(t, store, snapshotEvery(2)), newServer(t, store, snapshotEvery(2))
	a.confirm(t)
	b.confirm(t)
	a.submit(t, policy("one"))
	b.submit(t, policy("two"))
	if err := errors.Join(a.Compact(t.Context()), b.Compact(t.Context())); err != nil {
		t.Fatal(err)
	}
	first, second := a.metric(t, "store_snapshots_total"), b.metric(t, "store_snapshots_total")
	if entries := store.count("entry/"); first != 1 || second != 0 || entries != 2 {
		t.Errorf("the servers wrote %v and %v snapshots and left %d entries, want 1, 0 and 2", first, second, entries)
	}
}

func TestSnapshot_ClaimLastsOnlyWhileItsServerSendsHeartbeats(t *testing.T) {
	t.Parallel()
	for hasHeartbeats, wantTakeovers := range map[bool]float64{true: 0, false: 1} {
		synctest.Test(t, func(t *testing.T) { // the sleep is in the bubble's time
			store := newMemory()
			var stalled atomic.Bool
			store.setFault(func(name string, done bool) error {
				if done && strings.HasPrefix(name, "part/") && !stalled.Swap(true) {
					<-t.Context().Done()
				}
				return nil
			})
			open := newServer
			if hasHeartbeats {
				open = launch
			}
			writer := open(t, store, snapshotEvery(2))
			writer.confirm(t)
			writer.submit(t, policy("one"))
			writer.submit(t, policy("two"))
			if !hasHeartbeats {
				go writer.Compact(t.Context())
			}
			testutil.Eventually(t, "the snapshot to begin", stalled.Load)
			other := start(t, store, snapshotEvery(2))
			time.Sleep(15 * time.Second)
			if got := other.metric(t, "store_snapshots_total"); got != wantTakeovers {
				t.Errorf("with heartbeats %t: the other server wrote %v snapshots, want %v", hasHeartbeats, got, wantTakeovers)
			}
		})
	}
}

// A writer without heartbeats stands for one whose apply waits for its snapshot.
func TestSnapshot_ClaimLastsWhilePartsAreWritten(t *testing.T) {
	t.Parallel()
	for timePerPart, wantPublished := range map[time.Duration]bool{6 * time.Second: true, 20 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) { // the sleep is in the bubble's time
			store := newMemory()
			slow := &slowPartStore{Store: store, timePerPart: timePerPart}
			writer := newServer(t, slow, snapshotEvery(2))
			writer.confirm(t)
			writer.fillSeveralParts(t)
			compacted := make(chan error)
			go func() { compacted <- writer.Compact(t.Context()) }()
			synctest.Wait()
			other := start(t, store, snapshotEvery(2))
			if err := <-compacted; err != nil {
				t.Fatal(err)
			}
			published, parts := writer.metric(t, "store_snapshots_total") == 1, slow.parts.Load()
			stoppedEarly := parts == 1
			if published != wantPublished || stoppedEarly == wantPublished {
				t.Errorf("%v for each part: published %t after %d parts", timePerPart, published, parts)
			}
			wantEqual(t, writer, other, start(t, store, nil))
		})
	}
}

func TestSnapshot_FailedUploadEndsItsClaim(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a, b := newServer(t, store, snapshotEvery(1)), newServer(t, store, snapshotEvery(1))
	a.confirm(t)
	a.submit(t, policy("one"))
	errUpload := errors.New("large writes time out")
	store.setFault(func(name string, _ bool) error {
		if strings.HasPrefix(name, "part/") {
			return errUpload
		}
		return nil
	})
	if err := a.Compact(t.Context()); !errors.Is(err, errUpload) {
		t.Fatalf("got %v, want %v", err, errUpload)
	}
	store.setFault(nil)
	if err := b.Compact(t.Context()); err != nil || b.metric(t, "store_snapshots_total") != 1 {
		t.Errorf("the other server wrote no snapshot: %v", err)
	}
}

// fillSeveralParts stores 1.6 MB that do not compress.
func (s *serverRecord) fillSeveralParts(t *testing.T) {
	t.Helper()
	s.submit(t, createShop())
	for i := range 16 {
		value := make([]byte, 100<<10)
		_, _ = rand.Read(value)
		s.submit(t, shopTransaction(&fsmpb.Operation{Name: "set", Args: [][]byte{[]byte(named("pk", i)), value}}))
	}
}

type slowPartStore struct {
	storelog.Store
	timePerPart time.Duration
	parts       atomic.Int64
}

func (s *slowPartStore) Put(
	ctx context.Context, name string, value []byte, version string, options ...storelog.WriteOption,
) (string, error) {
	if strings.HasPrefix(name, "part/") {
		s.parts.Add(1)
		time.Sleep(s.timePerPart)
	}
	return s.Store.Put(ctx, name, value, version, options...)
}

func TestSnapshot_HookRunsBetweenWriteAndPublication(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := newServer(t, store, snapshotEvery(1))
	a.confirm(t)
	a.submit(t, policy("one"))
	var parts int
	var published float64
	a.onSnapshot = func() { parts, published = store.count("part/"), a.metric(t, "store_snapshots_total") }
	if err := a.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if parts != 1 || published != 0 {
		t.Errorf("the hook saw %d parts and %v snapshots, want 1 and 0", parts, published)
	}
}

func TestSnapshot_LoadOutlastsRequestTimeout(t *testing.T) {
	t.Parallel()
	store := newMemory()
	startWithSnapshots(t, store).crash()
	var loads atomic.Int64
	respond := make(chan struct{})
	store.beforeGet.Store(new(func(ctx context.Context, name string) {
		if strings.HasPrefix(name, "part/") {
			loads.Add(1)
			select {
			case <-respond:
			case <-ctx.Done():
			}
		}
	}))
	b := launch(t, store, func(c *configuration) { c.RequestTimeout = 50 * time.Millisecond })
	testutil.Eventually(t, "the load to begin", func() bool { return loads.Load() > 0 })
	if _, _, err := b.ConfirmRead(t.Context()); session.CodeOf(err) != session.CodeUnavailable || b.WaitReason() == "" {
		t.Errorf("during the load: got %v and the reason %q, want %s and one", err, b.WaitReason(), session.CodeUnavailable)
	}
	close(respond)
	b.awaitServing(t)
	if loads.Load() != 1 || !b.knows("last") {
		t.Errorf("the server began to load %d times and knows the last entry: %t; want once", loads.Load(), b.knows("last"))
	}
}

func TestSnapshot_DueByBytesAlone(t *testing.T) {
	t.Parallel()
	a := start(t, newMemory(), func(c *configuration) { c.SnapshotBytes = 200 << 10 })
	for range 4 {
		if _, _, err := a.Submit(t.Context(), rejectedLogin()); err != nil {
			t.Fatal(err)
		}
	}
	a.awaitSnapshots(t, 1)
}

func createShop() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_PutApplication{PutApplication: &fsmpb.PutApplication{
		Name: "shop", Create: true, Salt: make([]byte, 32), Caller: &fsmpb.Caller{System: true},
		Settings: &fsmpb.ApplicationSettings{Policy: session.DefaultPolicyName},
	}}}
}

func shopTransaction(operations ...*fsmpb.Operation) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: &fsmpb.Transact{
		Caller: &fsmpb.Caller{System: true}, Application: "shop",
		Transactions: []*fsmpb.Transaction{{Operations: operations, Seed: make([]byte, session.IDBytes)}},
	}}}
}

func TestSnapshot_DueByWorkAlone(t *testing.T) {
	t.Parallel()
	a := start(t, newMemory(), func(c *configuration) { c.SnapshotBytes = 64 << 10 })
	a.submit(t, createShop())
	grow := &fsmpb.Operation{Name: "setrange", Args: [][]byte{[]byte("pk"), []byte("1000000"), []byte("x")}}
	a.submit(t, shopTransaction(slices.Repeat([]*fsmpb.Operation{grow}, 20)...))
	a.awaitSnapshots(t, 1)
}

// After a lossy failover, no server is ready until it has replayed the work since the snapshot.
func TestSnapshot_WorkThresholdGrowsSlowlyWithState(t *testing.T) {
	t.Parallel()
	a := newServer(t, newMemory(), func(c *configuration) { c.SnapshotBytes = 64 << 10 })
	a.confirm(t)
	a.submit(t, createShop())
	grow := &fsmpb.Operation{Name: "setrange", Args: [][]byte{[]byte("pk"), []byte("1000000"), []byte("x")}}
	// The state has 1 MB, which allows 64 ms of work. Each transaction has 20 ms.
	for i, wantSnapshots := range []float64{1, 1, 1, 1, 2} {
		a.submit(t, shopTransaction(slices.Repeat([]*fsmpb.Operation{grow}, 20)...))
		if err := a.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := a.metric(t, "store_snapshots_total"); got != wantSnapshots {
			t.Errorf("got %v snapshots after transaction %d, want %v", got, i+1, wantSnapshots)
		}
	}
}

func TestSnapshot_DueOnceAfterLargeDeletion(t *testing.T) {
	t.Parallel()
	a := newServer(t, newMemory(), func(c *configuration) { c.SnapshotBytes = 64 << 10 })
	a.confirm(t)
	key := []byte("pk")
	for i, step := range []struct {
		command       *fsmpb.Command
		wantSnapshots float64
	}{
		{createShop(), 0},
		{shopTransaction(&fsmpb.Operation{Name: "set", Args: [][]byte{key, make([]byte, 100<<10)}}), 1},
		{policy("one"), 1},
		{shopTransaction(&fsmpb.Operation{Name: "del", Args: [][]byte{key}}), 2},
		{policy("two"), 2},
	} {
		a.submit(t, step.command)
		if err := a.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := a.metric(t, "store_snapshots_total"); got != step.wantSnapshots {
			t.Fatalf("got %v snapshots after step %d, want %v", got, i, step.wantSnapshots)
		}
	}
}

// writeThroughSmallStore appends 24 MiB of entries that leave the state small. It retries while the store is full.
func writeThroughSmallStore(t *testing.T, store storelog.Store) {
	t.Helper()
	servers := []*serverRecord{start(t, store, nil), start(t, store, nil)}
	servers[0].submit(t, policy("web"))
	for i := range 384 {
		testutil.Eventually(t, fmt.Sprint("room for entry ", i), func() error {
			_, _, err := servers[i%2].Submit(t.Context(), rejectedLogin())
			return err
		})
	}
	fresh := start(t, store, nil)
	wantEqual(t, append(servers, fresh)...)
	if !fresh.knows("web") {
		t.Error("a policy is lost")
	}
}

func TestCapacity_LogFitsIntoSmallStore(t *testing.T) {
	t.Parallel()
	store := newMemory()
	store.SetLimit(12 << 20)
	writeThroughSmallStore(t, store)
}

// A store without a free byte still takes the snapshot that replaces its entries.
func TestCapacity_FullStoreRecovers(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, nil)
	a.submit(t, policy("web"))
	for range 64 {
		if _, _, err := a.Submit(t.Context(), rejectedLogin()); err != nil {
			t.Fatal(err)
		}
	}
	store.SetLimit(3 << 20)
	testutil.Eventually(t, "a login", func() error {
		_, _, err := a.Submit(t.Context(), login("ada", "web"))
		return err
	})
	wantEqual(t, a, start(t, store, nil))
}

func TestCapacity_OneCallerLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	store := newMemory()
	store.SetLimit(12 << 20)
	a := start(t, store, nil)
	a.submit(t, policy("web"))
	write := func() error {
		c := rejectedLogin()
		c.GetCreateSession().Caller = nil
		_, _, err := a.Submit(t.Context(), c)
		return err
	}
	var err error
	for i := 0; err == nil && i < 80; i++ { // half of the free memory
		err = write()
	}
	if !errors.Is(err, fairqueue.ErrShed) {
		t.Fatalf("got %v, want the caller to be shed", err)
	}
	other := login("ada", "web")
	other.GetCreateSession().Caller = nil
	if _, _, err := a.Submit(t.Context(), other); err != nil {
		t.Errorf("another caller got %v", err)
	}
	for range 80 {
		testutil.Eventually(t, "a snapshot to renew the share", write)
	}
}

// unmeasuredStore reports the free memory of a measurement that preceded all writes.
type unmeasuredStore struct{ storelog.Store }

func (s unmeasuredStore) FreeBytes() int64 { return s.CapacityBytes() }

func TestCapacity_FlowsLeaveRoomBetweenMeasurements(t *testing.T) {
	t.Parallel()
	const limit = 12 << 20
	store := newMemory()
	store.SetLimit(limit)
	a := start(t, unmeasuredStore{store}, nil)
	var taken int64
	for _, application := range []string{"shop", "blog", "wiki", "mail"} {
		for a.TakeShare(batching.ApplicationFlow(application), 1<<10) {
			taken += 1 << 10
		}
	}
	if taken < limit/4 || taken > limit {
		t.Errorf("four flows got %d bytes, want between a quarter and all of %d", taken, limit)
	}
}

// loginService creates a service and returns a function that logs a user in with it, and returns the key's hash.
func (s *serverRecord) loginService(t *testing.T) func(user string) []byte {
	s.submit(t, policy("web"))
	s.submit(t, &fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{
		Name: "shop", Mode: fsmpb.PutUser_MODE_CREATE, PasswordHash: new("a hash"), Caller: &fsmpb.Caller{System: true},
		Roles:    &fsmpb.RoleList{Roles: []fsmpb.Role{fsmpb.Role_ROLE_SERVICE}},
		Policies: &fsmpb.NameList{Names: []string{"web"}},
	}}})
	account, _ := s.machine.User("shop")
	command := login("shop", "web")
	own := command.GetCreateSession()
	own.Trusted, own.Caller, own.UserVersion = false, nil, account.Version
	s.submit(t, command)
	return func(user string) []byte {
		c := login(user, "web")
		c.GetCreateSession().Caller = &fsmpb.Caller{KeyHash: own.KeyHash}
		s.submit(t, c)
		return c.GetCreateSession().KeyHash
	}
}

func TestCapacity_UsersOfOneServiceHaveOneShare(t *testing.T) {
	t.Parallel()
	store := newMemory()
	store.SetLimit(12 << 20)
	a := start(t, store, nil)
	loginByService := a.loginService(t)
	var err error
	for i := 0; err == nil && i < 80; i++ { // half of the free memory
		c := rejectedLogin()
		c.GetCreateSession().Caller = &fsmpb.Caller{KeyHash: loginByService(named("user", i))}
		_, _, err = a.Submit(t.Context(), c)
	}
	if !errors.Is(err, fairqueue.ErrShed) {
		t.Fatalf("got %v, want the service's users to be shed", err)
	}
	loginByService("ada")
}

func TestCapacity_LimitsStagedCommands(t *testing.T) {
	t.Parallel()
	store := newMemory()
	store.SetLimit(32 << 20)
	a := start(t, store, nil)
	for total, want := range map[uint32]session.Code{1 << 20: "", 1<<20 + 1: session.CodeTooLarge} {
		chunk := &fsmpb.Chunk{Id: 1, Total: total, Data: []byte("first")}
		_, _, err := a.Submit(t.Context(), &fsmpb.Command{Kind: &fsmpb.Command_Chunk{Chunk: chunk}})
		if session.CodeOf(err) != want {
			t.Errorf("a command of %d bytes got %v, want %q", total, err, want)
		}
	}
}

func TestCapacity_ReserveRejectsOnlyNewData(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, nil)
	a.submit(t, policy("web"))
	ada := login("ada", "web")
	a.submit(t, ada)
	if a.metric(t, "store_full") != 0 || a.metric(t, "store_free_bytes") != -1 {
		t.Error("a store without a limit is reported as limited")
	}
	store.SetLimit(1 << 20)
	redisCommand := func(name string) *fsmpb.Command {
		return &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: &fsmpb.Transact{
			Transactions: []*fsmpb.Transaction{{Operations: []*fsmpb.Operation{{Name: name}}}},
		}}}
	}
	for _, c := range []*fsmpb.Command{login("bob", "web"), redisCommand("set")} {
		if _, _, err := a.Submit(t.Context(), c); session.CodeOf(err) != session.CodeOverloaded ||
			!strings.Contains(err.Error(), "the store is full") {
			t.Errorf("%T: got %v, want a full store", c.Kind, err)
		}
	}
	if _, _, err := a.Submit(t.Context(), redisCommand("del")); err != nil {
		t.Errorf("DEL: %v", err)
	}
	a.submit(t, &fsmpb.Command{Kind: &fsmpb.Command_TouchSession{
		TouchSession: &fsmpb.TouchSession{KeyHash: ada.GetCreateSession().KeyHash},
	}})
	if a.metric(t, "store_full") != 1 || a.Ready() != nil {
		t.Errorf("store_full is %v and Ready returns %v, want 1 and nil", a.metric(t, "store_full"), a.Ready())
	}
}

func TestSnapshot_LeftoverClaimIsCompleted(t *testing.T) {
	t.Parallel()
	store := newMemory()
	s := newServer(t, store, nil)
	s.confirm(t)
	s.submit(t, policy("one"))
	if err := s.ClaimSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "a snapshot", func() bool { return s.metric(t, "store_snapshots_total") == 1 })
}
