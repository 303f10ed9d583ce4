package fsm_test

import (
	"bytes"
	"encoding/base64"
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
	if !keyspacetest.HasSyntax(command.Name) || (strings.HasPrefix(command.Name, "flush") && g.IntN(4) > 0) {
		return setText(g.IntN(100), strings.Repeat("x", g.IntN(20_000)), "")
	}
	args := g.Command(command.Name)[1:]
	op := operation(command.Name, args...)
	for _, i := range command.KeyIndexes(args) {
		op.Args[i] = []byte(fsm.EncodePlainKey(args[i]))
		if g.IntN(2) == 0 {
			op.Args[i] = []byte(fsm.EncodeSessionKey(fsm.HashKeyName(&[32]byte{}, args[i]), fmt.Sprint(g.IntN(200))))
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
		replica.m = restored(t, snapshotOf(t, a.m), fsm.Options{HashSeed: g.Uint64(), Events: true})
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

// The compressed size depends on the compression library, and would tell a client about secrets in the value.
func TestSessionKey_CompressionIsNotObservable(t *testing.T) {
	t.Parallel()
	const size = 5000
	noise := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails
	type observed struct{ total, application, snapshot, afterDelete int64 }
	observe := func(text string) (o observed) {
		a := newShop(t, fsm.Options{})
		a.done(setText(1, strings.Repeat("y", 2*size), "shop/1"))
		a.done(setText(1, text, "shop/1"))
		a.wantText(1, text)
		snapshot := snapshotOf(t, a.m)
		if !bytes.Contains(snapshot, []byte(text)) {
			t.Errorf("the snapshot lacks the uncompressed value %.10q", text)
		}
		if got, want := restored(t, snapshot, fsm.Options{}).MemoryBytes(), a.m.MemoryBytes(); got != want {
			t.Errorf("%.10q: got %d bytes after a restore, want %d", text, got, want)
		}
		o = observed{a.m.MemoryBytes(), a.m.Applications()[0].Usage.MemoryBytes, int64(len(snapshot)), 0}
		a.done(operation("del", sessionKey(1)))
		o.afterDelete = a.m.MemoryBytes()
		return o
	}
	want := observe(string(noise))
	for _, text := range []string{strings.Repeat("x", size), base64.StdEncoding.EncodeToString(noise)[:size]} {
		if got := observe(text); got != want {
			t.Errorf("%.10q: got %+v, want %+v as for random bytes", text, got, want)
		}
	}
}

func TestSnapshot_KeepsKeysThatChangeLater(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	large := strings.Repeat("x", 500_000)
	for i := range 8 {
		a.done(operation("append", sessionKey(1), large))
		a.done(operation("hset", fsm.EncodePlainKey("h"), fmt.Sprint(i), large))
	}
	want, snapshot := snapshotOf(t, a.m), a.m.Snapshot()
	defer snapshot.Release()
	a.done(setText(1, strings.ToUpper(large), ""))
	a.done(operation("hdel", fsm.EncodePlainKey("h"), "3"))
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
	a, get := newShop(t, fsm.Options{}), operation("get", fsm.EncodePlainKey("lock"))
	a.done(operation("psetex", fsm.EncodePlainKey("lock"), "5000", "mine"))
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

func TestScript_ConflictReservesItsKeys(t *testing.T) {
	t.Parallel()
	a, incr := newShop(t, fsm.Options{}), operation("incr", fsm.EncodePlainKey("n"))
	draft := func() *fsmpb.Transaction {
		d, tx := a.m.NewSpeculativeTx(fsm.LocalRunOptions{Key: keyOf(0)}), transaction(0)
		d.Begin(tx)
		if _, err := d.Run(incr); err != nil {
			t.Fatal(err)
		}
		d.End()
		return tx
	}
	submit := func(what string, tx *fsmpb.Transaction, ticket uint64, wantDone bool) uint64 {
		t.Helper()
		c := &fsmpb.Transact{Caller: callerKey(0), Transactions: []*fsmpb.Transaction{tx}, Ticket: ticket}
		r := a.must(transact(c)).GetTransact()
		if (len(r.Outcomes) == 1) != wantDone || (r.Ticket == 0) != wantDone {
			t.Fatalf("%s: got %v", what, r)
		}
		return r.Ticket
	}
	stale := draft()
	a.done(incr)
	first := submit("a stale script", stale, 0, false)
	second := submit("a command behind it", transaction(0, incr), 0, false)
	a.done(operation("incr", fsm.EncodePlainKey("other")))
	if a.m.IsKeyReservationBlocked("shop", first) || !a.m.IsKeyReservationBlocked("shop", second) {
		t.Fatal("the tickets are not served in order")
	}
	submit("the retry", draft(), first, true)
	submit("a script behind the command, whose node then fails", draft(), 0, false)
	submit("the command", transaction(0, incr), second, true)
	a.clock += 1501
	if got := formatOutcome(a.exec(incr)); got != "[4]" {
		t.Errorf("after the reservation has expired: got %s, want [4]", got)
	}
}

func reportMemory(bytes int64, departed string) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_ReportMemory{
		ReportMemory: &fsmpb.ReportMemory{Bytes: bytes, Departed: departed},
	}}
}

func TestReportMemory_KeepsTheSmallestNode(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.wantCode(reportMemory(-1, ""), session.CodeInvalid)
	for _, step := range []struct {
		node, departed string
		mib, budgetMiB int64
	}{
		{"a", "", 1024, 256}, {"b", "", 4096, 256}, {"c", "", 256, 16}, {"c", "", 700, 148},
		{"b", "a", 4096, 148}, {"b", "c", 4096, 1280},
	} {
		l.origin = step.node
		l.must(reportMemory(step.mib<<20, step.departed))
		l.reinstall()
		if got := l.m.MinMemoryNode().BudgetBytes(); got != step.budgetMiB<<20 {
			t.Errorf("%+v: got a budget of %d bytes", step, got)
		}
	}
}

// A replica that counted other bytes after a restore would reject other commands.
func TestMemoryBytes_SurviveSnapshots(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Count(3, 20)) {
		l, h := newLog(t, fsm.Options{}), newHistory(seed)
		for range 20 {
			for range 50 {
				l.clock += h.advance()
				noteVersions(h, l.apply(h.entry()...))
			}
			want := l.m.MemoryBytes()
			l.reinstall()
			if l.m.MemoryBytes() != want {
				t.Fatalf("seed %d, entry %d: got %d bytes after a restore, want %d", seed, l.index, l.m.MemoryBytes(), want)
			}
		}
	}
}

// The replies of both scripts are independent of the state, so only their times can order them.
func TestScriptTime_ConflictsOnlyOnWrittenKeys(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	commits := func(micros int64, key string) bool {
		tx := transaction(1, fsm.TimeOperation(micros), operation("set", fsm.EncodePlainKey(key), "1"))
		c := &fsmpb.Transact{Caller: callerKey(0), Transactions: []*fsmpb.Transaction{tx}}
		return len(a.must(transact(c)).GetTransact().Outcomes) == 1
	}
	now := a.clock * 1000
	for _, step := range []struct {
		micros int64
		key    string
		want   bool
	}{{now + 5, "a", true}, {now + 5, "a", false}, {now + 4, "a", false}, {now + 4, "b", true}, {now + 6, "a", true}} {
		if got := commits(step.micros, step.key); got != step.want {
			t.Errorf("%s at +%d µs: committed is %t, want %t", step.key, step.micros-now, got, step.want)
		}
	}
	replica := restored(t, snapshotOf(t, a.m), fsm.Options{})
	if got := replica.NewSpeculativeTx(fsm.LocalRunOptions{Key: keyOf(0)}).EarliestTime(); got != now+7 {
		t.Errorf("after a restore, the next script sees +%d µs, want +7", got-now)
	}
}
