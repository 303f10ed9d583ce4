package fsm_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// slowScan stores a set and returns a read of it that exceeds fsm.MaxWork.
func (a *shop) slowScan() *fsmpb.Operation {
	a.done(operation("sadd", "text", strings.Repeat("a", 1<<16)))
	return operation("sscan", "text", "0", "match", "*"+strings.Repeat("a", 100)+"b")
}

// hookedContext calls a function when a run first checks its deadline.
type hookedContext struct {
	context.Context
	hook func()
}

func (c hookedContext) Err() error {
	c.hook()
	return c.Context.Err()
}

// Apply would deadlock if the read held the lock.
func TestDryRunUnlocked_LetsApplyProceedAndSeesOneMoment(t *testing.T) {
	t.Parallel()
	a, key := newShop(t, fsm.Options{}), "k"
	a.done(operation("set", key, "before"))
	tx := transaction(0, a.slowScan(), operation("get", key))
	ctx := hookedContext{t.Context(), sync.OnceFunc(func() { a.done(operation("set", key, "after")) })}
	d := a.m.DryRunUnlocked(ctx, fsm.LocalRunOptions{Key: keyOf(0)}, tx)
	if d.Err != nil || d.NeedsLog || d.Work <= fsm.MaxWork || d.Replies[1].Str != "before" {
		t.Errorf("got %+v", d)
	}
	if got := a.dryRun(operation("get", key)).Replies[0].Str; got != "after" {
		t.Errorf("the write has left %q", got)
	}
}

// Loading the keys takes the work of several checkpoints, during which Apply would deadlock.
func TestDryRunUnlocked_ReachesCheckpointsOnlyWithoutTheLock(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	tx := transaction(0, a.slowScan())
	for i := range 500 {
		tx.Operations = append(tx.Operations, operation("get", strconv.Itoa(i)))
	}
	checkpoints := 0
	options := fsm.LocalRunOptions{Key: keyOf(0), Checkpoint: func() {
		checkpoints++
		a.done(operation("incr", "counter"))
	}}
	d := a.m.DryRunUnlocked(t.Context(), options, tx)
	if want := int(d.Work.Duration().Milliseconds()); d.Err != nil || checkpoints < want {
		t.Errorf("got %d checkpoints and %v, want at least %d", checkpoints, d.Err, want)
	}
}

func TestDryRunUnlocked_ReachesCheckpointsWhileItCutsSortedSet(t *testing.T) {
	t.Parallel()
	const members, perCommand = 200_000, 1000
	a := newShop(t, fsm.Options{})
	for first := 0; first < members; first += perCommand {
		args := []string{"ranking"}
		for i := range perCommand {
			args = append(args, strconv.Itoa(first+i), strconv.Itoa(first+i))
		}
		a.done(operation("zadd", args...))
	}
	checkpoints := 0
	options := fsm.LocalRunOptions{Key: keyOf(0), Checkpoint: func() { checkpoints++ }}
	cut := operation("zremrangebyscore", "ranking", "0", strconv.Itoa(members/2))
	d := a.m.DryRunUnlocked(t.Context(), options, transaction(0, cut))
	if want := int(d.Work.Duration().Milliseconds()); d.Err != nil || checkpoints < want {
		t.Errorf("got %d checkpoints and %v, want at least %d", checkpoints, d.Err, want)
	}
}

// cheapThenScanningCommand returns a command with two transactions. The first increments "cheap". The second increments
// "before" and "after" around a scan whose work grows with patternBytes. A read that sees only the first has run while
// the second computed.
func cheapThenScanningCommand(a *shop, patternBytes int) *fsmpb.Command {
	a.done(operation("sadd", "text", strings.Repeat("a", 1<<16)))
	scan := operation("sscan", "text", "0", "match", "*"+strings.Repeat("a", patternBytes)+"b")
	command := ofShop(operation("incr", "cheap"), 0)
	pipeline := command.GetTransact()
	pipeline.Transactions = append(pipeline.Transactions,
		transaction(0, operation("incr", "before"), scan, operation("incr", "after")))
	return command
}

func TestTransact_ExpensiveTransactionLetsReadsProceed(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	command := cheapThenScanningCommand(a, 30)

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	var reader sync.WaitGroup
	reader.Go(func() {
		defer stop()
		for ctx.Err() == nil {
			values := a.dryRun(operation("mget", "cheap", "before", "after")).Replies[0].Elems
			if values[1].Str != values[2].Str {
				t.Errorf("a read has seen half of a transaction: %v", values)
				return
			}
			if values[0].Str != values[1].Str {
				return
			}
		}
		t.Error("no read has run during the expensive transaction")
	})
	for ctx.Err() == nil {
		a.apply(command)
	}
	reader.Wait()
}

// Apply would wait for the readers again after each of these transactions, far longer than they take.
func TestTransact_ModerateTransactionKeepsLock(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	command := cheapThenScanningCommand(a, 10)

	ctx, stop := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	reader.Go(func() {
		for ctx.Err() == nil {
			if values := a.dryRun(operation("mget", "cheap", "after")).Replies[0].Elems; values[0].Str != values[1].Str {
				t.Errorf("a read has run during the transaction: %v", values)
				return
			}
		}
	})
	for range 50 {
		a.apply(command)
	}
	stop()
	reader.Wait()
}

func TestDryRunUnlocked_StopsWhenItMust(t *testing.T) {
	t.Parallel()
	for want, interrupt := range map[session.Code]func(*shop, context.CancelFunc){
		session.CodeOverloaded:  func(_ *shop, cancel context.CancelFunc) { cancel() },
		session.CodeUnavailable: func(a *shop, _ context.CancelFunc) { restoreInto(a, snapshotOf(t, a.m)) },
	} {
		a := newShop(t, fsm.Options{})
		tx := transaction(0, a.slowScan())
		inner, cancel := context.WithCancel(t.Context())
		ctx := hookedContext{inner, sync.OnceFunc(func() { interrupt(a, cancel) })}
		d := a.m.DryRunUnlocked(ctx, fsm.LocalRunOptions{Key: keyOf(0)}, tx)
		if session.CodeOf(d.Err) != want || (inner.Err() != nil && d.Work > fsm.MaxPipelineWork) {
			t.Errorf("got %v after %d units, want %v", d.Err, d.Work, want)
		}
	}
}

func restoreInto(a *shop, snapshot []byte) {
	if err := a.m.Restore(strings.NewReader(string(snapshot))); err != nil {
		a.t.Fatal(err)
	}
}

func TestTransact_RejectsTooMuchWork(t *testing.T) {
	t.Parallel()
	a, key := newShop(t, fsm.Options{}), "k"
	scan, write := a.slowScan(), operation("set", key, "v")
	if d := a.dryRun(scan); !d.Unfinished {
		t.Errorf("the dry run under the lock has finished: %+v", d)
	}
	if d := a.dryRunUnlocked(transaction(0, write, scan)); !errors.Is(d.Err, fsm.ErrTooMuchWork) {
		t.Errorf("dry run: got %+v", d)
	}
	if out := a.exec(write, scan); !errors.Is(out.Err, fsm.ErrTooMuchWork) {
		t.Errorf("apply: got %+v", out)
	}
	if a.dryRun(operation("exists", key)).Replies[0].Int != 0 {
		t.Error("the rejected transaction has written")
	}
}

func TestRangeRemoval_CostDoesNotGrowWithTheRange(t *testing.T) {
	t.Parallel()
	a, list, zset := newShop(t, fsm.Options{}), "l", "z"
	const n, perCommand = 50_000, 2000
	for start := 0; start < n; start += perCommand {
		var args []string
		for i := range perCommand {
			args = append(args, strconv.Itoa(start+i), strconv.Itoa(start+i))
		}
		a.done(operation("rpush", append([]string{list}, args...)...))
		a.done(operation("zadd", append([]string{zset}, args...)...))
	}
	if d := a.dryRun(operation("ltrim", list, "40000", "-1")); d.Err != nil {
		t.Errorf("LTRIM is not cheap: %v", d.Err)
	}
	d := a.dryRunUnlocked(transaction(0, operation("zremrangebyscore", zset, "-inf", "20000")))
	if d.Err != nil || d.Work > fsm.MaxWork*n/1_000_000 {
		t.Errorf("ZREMRANGEBYSCORE would not fit on a million members: %d units, %v", d.Work, d.Err)
	}
}

// The log's queues trust the declared work, and apply stops at one and a half times as much.
func TestOverwriteWork_MatchesApply(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	for _, bytes := range []int{1, 1000, 500_000} {
		value := noise(1, bytes)
		for _, op := range []*fsmpb.Operation{operation("setex", "cache", "60", value), overwrite(1, value, "shop/1")} {
			a.done(op)
			got, ok := fsm.OverwriteWork(transaction(0, op))
			if want := a.apply(ofShop(op, 0)).Work; !ok || got < want-want/10 || got > want+want/10 {
				t.Errorf("%s of %d bytes: got %d, %v; want about %d", op.Name, bytes, got, ok, want)
			}
		}
	}
	for _, op := range []*fsmpb.Operation{
		operation("set", "lock", "1", "nx"), operation("set", "k", "1", "get"), operation("set", "k"),
		operation("incr", "k"), setText(1, "not encoded", "shop/1"),
	} {
		if _, ok := fsm.OverwriteWork(transaction(0, op)); ok {
			t.Errorf("%s %q counts as an overwrite", op.Name, op.Args)
		}
	}
}

// A copy of a large value is cheap, but needs the room of hundreds of keys.
func TestTransact_EvictionsCountTowardsDeclaredWork(t *testing.T) {
	t.Parallel()
	const smallKeys, declared, oneEviction = 1000, 50_000, 6000
	l := newLog(t, fsm.Options{})
	settings := application("shop", 0)
	settings.Settings.MaxMemoryBytes = 400 << 10
	settings.Settings.Eviction = string(session.EvictVolatileTTL)
	l.must(putApplication(settings))
	a := &shop{log: l, name: "shop", ids: 100}
	a.done(operation("set", "large", strings.Repeat("x", 100<<10)))
	for i := range smallKeys {
		a.done(operation("set", strconv.Itoa(i), "1", "px", "60000"))
	}
	keys := func() int64 { return a.dryRun(operation("dbsize")).Replies[0].Int }
	before := keys()
	copyWithin := func(maxWork uint64) *fsm.ApplyResult {
		command := ofShop(operation("copy", "large", "copy"), 0)
		command.GetTransact().MaxWork = maxWork
		a.index++
		applied, err := a.m.Apply(a.index, term, encode(t, a.clock, command))
		if err != nil {
			t.Fatal(err)
		}
		return applied
	}

	applied := copyWithin(declared)
	if got := applied.Batches[0].Results[0].GetTransact(); !got.NeedsMoreWork || keys() != before {
		t.Errorf("within %d units: got %v and %d of %d keys, want nothing done", declared, got, keys(), before)
	}
	if applied.Work > declared+oneEviction {
		t.Errorf("spent %d units, want about %d at most", applied.Work, declared)
	}
	applied = copyWithin(uint64(fsm.MaxWork))
	if got := applied.Batches[0].Results[0].GetTransact(); len(got.Outcomes) != 1 || keys() > before-100 {
		t.Errorf("within the maximum: got %v and %d of %d keys, want evictions", got, keys(), before)
	}
}
