package raftlog_test

import (
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/raftlog"
	"github.com/hydrastore/hydrastore/session"
)

// oneCommand returns a batch of one command and a function that waits for its result.
func oneCommand(t *testing.T) (b *batching.Batch, response func() (uint64, error)) {
	t.Helper()
	type report struct {
		index uint64
		err   error
	}
	batches, reports, over := make(chan *batching.Batch, 1), make(chan report, 1), make(chan struct{})
	outbox := batching.New(batching.Config{
		Limits:   limits().Limits,
		Validate: func(*fsmpb.Command) error { return nil },
		Classify: func(*fsmpb.Command) batching.Flow { return batching.Flow{} },
		Deliver:  func(b *batching.Batch) { batches <- b; <-over },
	})
	t.Cleanup(func() { close(over) })
	go func() {
		_, index, err := outbox.Submit(t.Context(), &fsmpb.Command{})
		reports <- report{index, err}
	}()
	return <-batches, func() (uint64, error) {
		a := <-reports
		return a.index, a.err
	}
}

// An applied batch stays applied when a later epoch begins.
func TestTracker_NeverResendsAppliedBatch(t *testing.T) {
	t.Parallel()
	tr := raftlog.NewTracker()
	b, outcome := oneCommand(t)
	number, decided := tr.Begin(b, 1)
	tr.Applied(number, 10, []*fsmpb.Result{{}})
	tr.Established(2)
	if got := decided(); got != raftlog.OutcomeCompleted {
		t.Errorf("outcome %v, want completed", got)
	}
	if index, err := outcome(); err != nil || index != 10 {
		t.Errorf("outcome: index %d, %v", index, err)
	}
}

func TestTracker_ResendsBatchOfEarlierEpoch(t *testing.T) {
	t.Parallel()
	tr := raftlog.NewTracker()
	b, outcome := oneCommand(t)
	number, decided := tr.Begin(b, 1)
	tr.Established(1)
	tr.Established(2)
	if got := decided(); got != raftlog.OutcomeNoEffect {
		t.Errorf("outcome %v, want none", got)
	}
	tr.Applied(number, 10, []*fsmpb.Result{{}}) // impossible, and must be ignored
	b.Requeue()
	if again, _ := tr.Begin(b, 1); again != 0 {
		t.Error("an attempt in an epoch that is over")
	}
	again, decided := tr.Begin(b, 2)
	if again <= number {
		t.Errorf("number %d after %d", again, number)
	}
	tr.Applied(again, 20, []*fsmpb.Result{{}})
	if index, err := outcome(); decided() != raftlog.OutcomeCompleted || err != nil || index != 20 {
		t.Errorf("outcome: index %d, %v", index, err)
	}
}

// If a snapshot replaced part of the log, it is unknown whether the batch was in it.
func TestTracker_OutcomeUnknownAfterSnapshot(t *testing.T) {
	t.Parallel()
	tr := raftlog.NewTracker()
	b, outcome := oneCommand(t)
	_, decided := tr.Begin(b, 1)
	tr.Restored()
	tr.Established(2)
	if got := decided(); got != raftlog.OutcomeCompleted {
		t.Errorf("outcome %v, want completed", got)
	}
	if _, err := outcome(); session.CodeOf(err) != session.CodeOutcomeUnknown {
		t.Errorf("outcome: %v, want outcome_unknown", err)
	}
}

func TestTracker_SnapshotEndsWaitForLocalResults(t *testing.T) {
	t.Parallel()
	for _, snapshotComesFirst := range []bool{false, true} {
		tr := raftlog.NewTracker()
		b, outcome := oneCommand(t)
		number, _ := tr.Begin(b, 1)
		steps := []func(){func() { tr.RequireLocalResults(number) }, tr.Restored}
		if snapshotComesFirst {
			slices.Reverse(steps)
		}
		for i, step := range steps {
			step()
			if got, want := len(tr.PendingBefore(number+1)), 1-i; got != want {
				t.Fatalf("snapshot first: %v, step %d: got %d pending attempts, want %d", snapshotComesFirst, i, got, want)
			}
		}
		if _, err := outcome(); session.CodeOf(err) != session.CodeOutcomeUnknown {
			t.Errorf("got %v, want outcome_unknown", err)
		}
	}
}

func TestTracker_PendingBefore(t *testing.T) {
	t.Parallel()
	tr := raftlog.NewTracker()
	var numbers []uint64
	for range 3 {
		b, _ := oneCommand(t)
		number, _ := tr.Begin(b, 1)
		numbers = append(numbers, number)
	}
	tr.Applied(numbers[0], 5, []*fsmpb.Result{{}})
	if got, want := tr.PendingBefore(numbers[2]), numbers[1:2]; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
