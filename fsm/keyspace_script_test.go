package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

func TestScript_ConflictReservesItsKeys(t *testing.T) {
	t.Parallel()
	a, incr := newShop(t, fsm.Options{}), operation("incr", "n")
	draft := func() *fsmpb.Transaction {
		d, tx := a.m.NewSpeculativeTx(fsm.LocalRunOptions{Key: keyOf(0)}), transaction(0)
		defer d.Close()
		d.Begin(tx, nil)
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
	a.done(operation("incr", "other"))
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

// The replies of both scripts are independent of the state, so only their times can order them.
func TestScriptTime_ConflictsOnlyOnWrittenKeys(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	commits := func(micros int64, key string) bool {
		tx := transaction(1, fsm.TimeOperation(micros), operation("set", key, "1"))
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
