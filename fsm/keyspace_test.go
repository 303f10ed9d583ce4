package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// randomOperation gives each key a random class, as if the application's patterns kept changing.
func randomOperation(g keyspacetest.Generator, commands []*keyspace.Command) *fsmpb.Operation {
	command := commands[g.IntN(len(commands))]
	fillsQuota := g.IntN(20) == 0 || (strings.HasPrefix(command.Name, "flush") && g.IntN(4) > 0)
	if fillsQuota || !keyspacetest.HasSyntax(command.Name) {
		return setText(g.IntN(100), strings.Repeat("x", g.IntN(20_000)), "")
	}
	args := g.Command(command.Name)[1:]
	op := operation(command.Name, args...)
	for _, i := range command.KeyIndexes(args) {
		if g.IntN(2) == 0 {
			op.SessionKeys = append(op.SessionKeys, uint32(i))
			op.Hints = append(op.Hints, &fsmpb.OwnerHint{Arg: uint32(i), Owner: []string{"", "shop/1", "shop/2"}[g.IntN(3)]})
		}
	}
	return op
}

// A replica that keeps restoring snapshots must give the same replies, evict the same keys and account the same bytes.
func TestKeyspace_ReplicasAgree(t *testing.T) {
	t.Parallel()
	seed, commands := rand.Uint64(), keyspace.Commands()
	t.Logf("seed %d", seed)
	g := keyspacetest.Generator{Rand: rand.New(rand.NewPCG(seed, 0)), Future: time.UnixMilli(start + 100_000)}
	a, put := &shop{log: newLog(t, fsm.Options{})}, application("shop", 0)
	put.Settings.MaxMemoryBytes, put.Settings.Eviction = contract.MinQuotaBytes, string(session.EvictVolatileTTL)
	a.must(putApplication(put))
	for round := range testutil.Count(20, 60) {
		replica := *a.log
		options := fsm.Options{HashSeed: g.Uint64(), Events: true, HeapGapBytes: alwaysFragmented}
		replica.m = restored(t, snapshotOf(t, a.m), options)
		for step := range 50 {
			tx := transaction(round*50 + step)
			for range 1 + g.IntN(6) {
				tx.Operations = append(tx.Operations, randomOperation(g, commands))
			}
			a.clock += g.Int64N(100)
			replica.clock = a.clock
			c := transact(&fsmpb.Transact{Caller: callerKey(0), Transactions: []*fsmpb.Transaction{tx}})
			if want, got := a.must(c), replica.must(c); !proto.Equal(got, want) {
				t.Fatalf("%v: got %v, want %v", tx, got, want)
			}
		}
		if got, want := replica.m.Applications(), a.m.Applications(); !reflect.DeepEqual(got, want) ||
			got[0].Usage.MemoryBytes > contract.MinQuotaBytes || !bytes.Equal(snapshotOf(t, a.m), snapshotOf(t, replica.m)) {
			t.Fatalf("round %d: the states differ or exceed the quota: %+v, %+v", round, got, want)
		}
	}
	a.done(operation("flushall"))
	if usage := a.m.Applications()[0].Usage; usage.MemoryBytes != 0 || usage.Incidents[0].Kind != session.IncidentEvicted {
		t.Errorf("want evictions, and no bytes after FLUSHALL: %+v", usage)
	}
}

func TestSnapshot_KeepsKeysThatChangeLater(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	large := strings.Repeat("x", 500_000)
	for i := range 8 {
		a.done(operation("append", sessionKey(1), large))
		a.done(operation("hset", "h", fmt.Sprint(i), large))
		a.done(operation("xadd", "events", "*", "field", large))
	}
	want, snapshot := snapshotOf(t, a.m), a.m.Snapshot()
	defer snapshot.Release()
	a.done(setText(1, strings.ToUpper(large), ""))
	a.done(operation("hdel", "h", "3"))
	a.done(operation("xadd", "events", "maxlen", "3", "*", "a", "b"))
	var got bytes.Buffer
	if _, err := snapshot.WriteTo(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("later writes changed the snapshot (%v)", err)
	}
	if !bytes.Equal(snapshotOf(t, restored(t, want, fsm.Options{})), want) {
		t.Error("the restored state has another snapshot")
	}
}

func TestPlainKey_ExpiryAheadOfTheClockNeedsTheLog(t *testing.T) {
	t.Parallel()
	a, get := newShop(t, fsm.Options{}), operation("get", "lock")
	a.done(operation("psetex", "lock", "5000", "mine"))
	if at, _ := a.m.NextDeadlineMS(); at != a.clock+5001 {
		t.Errorf("the next deadline is in %d ms, want 5001", at-a.clock)
	}
	a.clock += 5000
	if a.dryRun(get).NeedsLog || a.dryRun(get).Replies[0].Str != "mine" {
		t.Errorf("at the expiry time: %+v", a.dryRun(get))
	}
	a.clock++
	if !a.dryRun(get).NeedsLog {
		t.Error("a read decided an expiry that a write in flight could still prevent")
	}
}
