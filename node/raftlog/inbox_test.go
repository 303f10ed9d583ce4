package raftlog_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/node/raftlog"
)

const (
	applied  = nodepb.SubmitResponse_OUTCOME_APPLIED
	rejected = nodepb.SubmitResponse_OUTCOME_REJECTED
	unknown  = nodepb.SubmitResponse_OUTCOME_UNKNOWN
	expired  = nodepb.SubmitResponse_OUTCOME_EXPIRED
)

func limits() raftlog.Limits {
	return raftlog.Limits{
		Limits: batching.Limits{
			QueueCommands:   1_024,
			QueueBytes:      1 << 20,
			BatchCommands:   1_024,
			BatchBytes:      256 << 10,
			BatchesInFlight: 1,
		},
		InboxBatches: 1_024,
	}
}

// request returns a batch whose origin still awaits all its batches from number oldest on.
func request(epoch, incarnation, number, oldest uint64) *nodepb.SubmitRequest {
	r := &nodepb.SubmitRequest{Epoch: epoch, Incarnation: incarnation, Number: number, Commands: 1, Batch: []byte{1}}
	for n := oldest; n < number; n++ {
		r.Pending = append(r.Pending, n)
	}
	return r
}

func TestInbox_DeduplicatesByNumber(t *testing.T) {
	t.Parallel()
	b := raftlog.NewInbox(limits())
	b.Open(5)
	first := b.Submit("a", request(5, 1, 7, 7))
	if again := b.Submit("a", request(5, 1, 7, 7)); again != first {
		t.Error("a retry created a second batch")
	}
	if items := b.Take(); len(items) != 1 {
		t.Fatalf("took %d batches, want 1", len(items))
	}
	b.Applied(5, "a", 1, 7, 42, []*fsmpb.Result{{}})
	if got, _ := b.Submit("a", request(5, 1, 7, 7)).Outcome(); got != applied {
		t.Errorf("retry after completion: %v, want applied", got)
	}
}

func TestInbox_OnlyQueuedBatchesExpire(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		withTimeout := func(number uint64, timeout time.Duration) *nodepb.SubmitRequest {
			r := request(5, 1, number, 1)
			r.TimeoutNs = int64(timeout)
			return r
		}
		b := raftlog.NewInbox(limits())
		b.Open(5)
		proposed := b.Submit("a", withTimeout(1, time.Second))
		b.Take()
		late := b.Submit("a", withTimeout(2, time.Second))
		b.Submit("a", withTimeout(3, 3*time.Second))
		b.Submit("a", withTimeout(4, 0))
		time.Sleep(2 * time.Second)
		if got, done := proposed.Outcome(); done {
			t.Errorf("the proposed batch is %v", got)
		}
		if got, _ := late.Outcome(); got != expired {
			t.Errorf("the late batch is %v, want expired", got)
		}
		if got, _ := b.Submit("a", withTimeout(2, time.Second)).Outcome(); got != expired {
			t.Errorf("its delayed duplicate is %v, want expired", got)
		}
		if items := b.Take(); len(items) != 2 || slices.Contains(items, late) {
			t.Errorf("took %d batches, want the two that have time left", len(items))
		}
	})
}

func TestInbox_Rejections(t *testing.T) {
	t.Parallel()
	b := raftlog.NewInbox(limits())
	if got, _ := b.Submit("a", request(5, 1, 1, 1)).Outcome(); got != rejected {
		t.Errorf("before any epoch: %v", got)
	}
	b.Open(5)
	for name, c := range map[string]struct {
		before []*nodepb.SubmitRequest
		r      *nodepb.SubmitRequest
	}{
		"another epoch":                    {nil, request(4, 1, 1, 1)},
		"finished at the origin":           {[]*nodepb.SubmitRequest{request(5, 1, 9, 9)}, request(5, 1, 8, 8)},
		"from before the origin's restart": {[]*nodepb.SubmitRequest{request(5, 2, 1, 1)}, request(5, 1, 30, 30)},
	} {
		for _, r := range c.before {
			b.Submit(name, r)
		}
		if got, _ := b.Submit(name, c.r).Outcome(); got != rejected {
			t.Errorf("%s: %v, want rejected", name, got)
		}
	}
}

// Batch 1 is held back, or its request is lost, while its node finishes many later batches.
func TestInbox_OldBatchBlocksNoLaterOnes(t *testing.T) {
	t.Parallel()
	b := raftlog.NewInbox(limits())
	b.Open(5)
	for number := uint64(2); number < 10_000; number++ {
		r := request(5, 1, number, number)
		r.Pending = []uint64{1}
		b.Submit("a", r)
		if len(b.Take()) != 1 {
			t.Fatalf("batch %d was not accepted", number)
		}
	}
	if got := b.Records("a"); got != 2 {
		t.Errorf("kept %d records, want those of the first and the last batch", got)
	}
	b.Submit("a", request(5, 1, 1, 1))
	if len(b.Take()) != 1 {
		t.Error("the old batch was not accepted")
	}
}

// An origin starts and finishes batches at random. The network delays and duplicates its requests.
func TestInbox_AcceptsEachBatchOnceInAnyOrder(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	b := raftlog.NewInbox(limits())
	b.Open(5)
	var (
		sent     []*nodepb.SubmitRequest
		pending  []uint64
		accepted = map[uint64]bool{}
	)
	for number := uint64(1); number < 2_000; number++ {
		r := request(5, 1, number, number)
		r.Pending = slices.Clone(pending)
		sent = append(sent, r)
		pending = append(pending, number)
		for range 3 {
			late := sent[max(0, len(sent)-1-random.IntN(20))]
			b.Submit("a", late)
			if got, want := len(b.Take()) == 1, !accepted[late.Number]; got != want {
				t.Fatalf("seed %d: batch %d accepted: %v, want %v", seed, late.Number, got, want)
			}
			accepted[late.Number] = true
		}
		pending = slices.DeleteFunc(pending, func(n uint64) bool { return accepted[n] && random.IntN(2) == 0 })
	}
}

// An entry committed just before leadership was lost is applied afterward. Its batches must not be rejected, or their
// origins would resend them and they would be applied twice.
func TestInbox_CloseKeepsProposedBatches(t *testing.T) {
	t.Parallel()
	b := raftlog.NewInbox(limits())
	b.Open(5)
	flying, lost := b.Submit("a", request(5, 1, 1, 1)), b.Submit("b", request(5, 1, 1, 1))
	items := b.Take()
	waiting := b.Submit("a", request(5, 1, 2, 1))
	b.Close()
	if got, _ := waiting.Outcome(); got != rejected {
		t.Errorf("batch in no entry: %v, want rejected", got)
	}
	b.Applied(5, "a", 1, 1, 42, []*fsmpb.Result{{}})
	raftlog.FinishSubmissions(items, nil)
	if got, _ := flying.Outcome(); got != applied {
		t.Errorf("applied after the term: %v, want applied", got)
	}
	if got, _ := lost.Outcome(); got != unknown {
		t.Errorf("committed, but results not delivered: %v, want unknown", got)
	}
}

func TestFinishSubmissions_RejectsOnlyIfNotInLog(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err  error
		want nodepb.SubmitResponse_Outcome
	}{
		{cluster.ErrNotLeader, rejected}, {fmt.Errorf("propose: %w", cluster.ErrNotLeader), rejected},
		{cluster.ErrOutcomeUnknown, unknown}, {cluster.ErrClosed, unknown}, {nil, unknown},
	} {
		b := raftlog.NewInbox(limits())
		b.Open(5)
		item := b.Submit("a", request(5, 1, 1, 1))
		items := b.Take()
		raftlog.FinishSubmissions(items, c.err)
		if got, _ := item.Outcome(); got != c.want {
			t.Errorf("%v: %v, want %v", c.err, got, c.want)
		}
	}
}

// A rejection applies to one request only. A retry under the same number is accepted.
func TestInbox_AcceptsRetryAfterRejection(t *testing.T) {
	t.Parallel()
	b := raftlog.NewInbox(limits())
	b.Open(5)
	b.Submit("a", request(5, 1, 1, 1))
	raftlog.FinishSubmissions(b.Take(), cluster.ErrNotLeader)
	again := b.Submit("a", request(5, 1, 1, 1))
	if _, known := again.Outcome(); known {
		t.Error("the retry got the old rejection")
	}
	if items := b.Take(); len(items) != 1 {
		t.Errorf("%d batches wait, want 1", len(items))
	}
}

// Reopening the inbox in the same epoch keeps its deduplication state.
func TestInbox_ReopenKeepsNumbers(t *testing.T) {
	t.Parallel()
	b := raftlog.NewInbox(limits())
	b.Open(5)
	first := b.Submit("a", request(5, 1, 1, 1))
	b.Take()
	b.Close()
	b.Open(5)
	if again := b.Submit("a", request(5, 1, 1, 1)); again != first {
		t.Error("the number is taken as a second batch")
	}
}

// A batch of another group passes the backlog, and an entry holds only as much declared work as its limit.
func TestInbox_TakesGroupsInFairOrder(t *testing.T) {
	t.Parallel()
	b := raftlog.NewInbox(limits())
	b.Open(5)
	for i := range uint64(5) {
		heavy := request(5, 1, i+1, 1)
		heavy.Group, heavy.WorkNs = "flood", int64(8*time.Millisecond)
		b.Submit("a", heavy)
	}
	other := b.Submit("b", request(5, 1, 1, 1))
	if entry := b.Take(); len(entry) != 2 || entry[0] != other {
		t.Errorf("the entry has %d batches, want the other group's and then one of the backlog", len(entry))
	}
}

func TestInbox_TakeRespectsEntryLimits(t *testing.T) {
	t.Parallel()
	l := limits()
	l.BatchCommands = 2
	b := raftlog.NewInbox(l)
	b.Open(5)
	for i := range uint64(5) {
		b.Submit("a", request(5, 1, i+1, 1))
	}
	var sizes []int
	for {
		items := b.Take()
		if len(items) == 0 {
			break
		}
		sizes = append(sizes, len(items))
	}
	if fmt.Sprint(sizes) != "[2 2 1]" {
		t.Errorf("entries of %v batches, want [2 2 1]", sizes)
	}
}

func TestInbox_HeldGroupWaitsForAllHolds(t *testing.T) {
	t.Parallel()
	b := raftlog.NewInbox(limits())
	b.Open(5)
	heavy := request(5, 1, 1, 1)
	heavy.Group = "heavy"
	releaseFirst, releaseSecond := b.Hold("heavy"), b.Hold("heavy")
	held, other := b.Submit("a", heavy), b.Submit("b", request(5, 1, 1, 1))
	releaseFirst()
	if entry := b.Take(); len(entry) != 1 || entry[0] != other {
		t.Errorf("the entry has %d batches, want only the other group's", len(entry))
	}
	releaseSecond()
	if entry := b.Take(); len(entry) != 1 || entry[0] != held {
		t.Errorf("after the holds, the entry has %d batches, want the group's", len(entry))
	}
}

func TestSubmission_ResultsAreLargeOnlyBeyondItsBatch(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		batchBytes, results int
		want                bool
	}{
		{batchBytes: 10, results: 1_000, want: false},
		{batchBytes: 10, results: 5_000, want: true},
		{batchBytes: 11_000, results: 5_000, want: false},
		{batchBytes: 9_000, results: 5_000, want: true},
	} {
		b := raftlog.NewInbox(limits())
		b.Open(5)
		r := request(5, 1, 7, 7)
		r.Batch = make([]byte, c.batchBytes)
		submission := b.Submit("a", r)
		b.Take()[0].TakeEncoded()
		twoBytes := &fsmpb.Result{Repeated: true}
		b.Applied(5, "a", 1, 7, 42, slices.Repeat([]*fsmpb.Result{twoBytes}, c.results))
		if got := submission.HasLargeResults(); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
