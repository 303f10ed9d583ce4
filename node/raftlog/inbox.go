package raftlog

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// batchSubmission is one node's batch at the leader.
type batchSubmission struct {
	origin      string
	incarnation uint64
	number      uint64
	group       string
	load        batching.Load
	encoded     []byte      // until takeEncoded
	expiry      *time.Timer // nil = none; guarded by leaderInbox.mu

	done    chan struct{} // closed when the fields below are set
	once    sync.Once
	outcome nodepb.SubmitResponse_Outcome
	index   uint64
	results []*fsmpb.Result
}

func (s *batchSubmission) complete(o nodepb.SubmitResponse_Outcome, index uint64, results []*fsmpb.Result) {
	s.once.Do(func() {
		s.outcome = o
		s.index = index
		s.results = results
		close(s.done)
	})
}

// takeEncoded moves the batch's data to an entry. The submission stays for deduplication.
func (s *batchSubmission) takeEncoded() []byte {
	encoded := s.encoded
	s.encoded = nil
	return encoded
}

// stopExpiry is called when the batch leaves the queue.
func (s *batchSubmission) stopExpiry() {
	if s.expiry != nil {
		s.expiry.Stop()
	}
}

// isRejected reports whether the batch was rejected, and so is in no entry.
func (s *batchSubmission) isRejected() bool {
	select {
	case <-s.done:
		return s.outcome == nodepb.SubmitResponse_OUTCOME_REJECTED
	default:
		return false
	}
}

// smallResultsBytes is the size up to which the leader always sends the results of a batch: a few packets.
const smallResultsBytes = 4 << 10

// hasLargeResults reports whether the results of a completed batch exceed both smallResultsBytes and the batch itself.
// Admission and flow control bound the bytes of commands, but a short command can return megabytes.
func (s *batchSubmission) hasLargeResults() bool {
	bytes := 0
	for _, result := range s.results {
		bytes += result.SizeVT()
	}
	return bytes > max(smallResultsBytes, s.load.Bytes)
}

// originDedupState is the leader's record of one node's batches in the current Raft term, for deduplicating retries.
type originDedupState struct {
	incarnation uint64
	highest     uint64 // of the numbers received
	// The batches up to highest that the origin has not finished, by number; nil = not received yet.
	items map[uint64]*batchSubmission
}

// update learns from a request which batches its origin has finished. Requests may arrive in any order, so a finished
// batch never becomes pending again.
func (s *originDedupState) update(r *nodepb.SubmitRequest) {
	maps.DeleteFunc(s.items, func(number uint64, _ *batchSubmission) bool {
		return number < r.Number && !slices.Contains(r.Pending, number)
	})
	if r.Number <= s.highest {
		return
	}
	for _, number := range r.Pending {
		if number > s.highest {
			s.items[number] = nil
		}
	}
	s.items[r.Number] = nil
	s.highest = r.Number
}

// leaderInbox receives all nodes' batches on the leader, including its own. It serves one Raft term (epoch) at a time.
type leaderInbox struct {
	limits  Limits
	mu      sync.Mutex
	epoch   uint64 // current, or the last one while closed
	closed  bool
	queue   fairqueue.Queue[string, *batchSubmission] // by group of flows
	origins map[string]*originDedupState
	holds   map[string]int // by batching.HoldGroup; no zero values. See hold
	ready   chan struct{}  // capacity 1: signals new batches
}

func newLeaderInbox(l Limits) *leaderInbox {
	return &leaderInbox{
		limits: l, closed: true, origins: map[string]*originDedupState{}, holds: map[string]int{},
		ready: make(chan struct{}, 1),
	}
}

// openEpoch starts accepting batches for the Raft term epoch. Reopening the same term keeps its deduplication state.
func (in *leaderInbox) openEpoch(epoch uint64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.rejectQueueLocked()
	if epoch != in.epoch {
		in.epoch, in.origins = epoch, map[string]*originDedupState{}
	}
	in.closed = false
}

// closeEpoch stops accepting batches for the current Raft term and rejects the queued ones, which are not in any log
// entry. Proposed batches still complete when applied, because entries committed just before leadership was lost are
// applied afterward.
func (in *leaderInbox) closeEpoch() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.rejectQueueLocked()
	in.closed = true
}

func (in *leaderInbox) rejectQueueLocked() {
	for next := in.queue.Next(); next != nil; next = in.queue.Next() {
		in.queue.Remove(next)
		next.Value.stopExpiry()
		rejectSubmission(next.Value)
	}
}

// submit queues a batch, or returns the earlier submission with the same number.
func (in *leaderInbox) submit(from string, r *nodepb.SubmitRequest) *batchSubmission {
	fresh := &batchSubmission{
		origin: from, incarnation: r.Incarnation, number: r.Number, encoded: r.Batch, done: make(chan struct{}),
		group: r.Group,
		load:  batching.Load{Commands: int(r.Commands), Bytes: len(r.Batch), Work: time.Duration(r.WorkNs)},
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	// A rejection means only that this request did not append the batch. A retry may be accepted.
	if in.closed || r.Epoch != in.epoch || in.queue.Len() >= in.limits.InboxBatches {
		return rejectSubmission(fresh)
	}
	o := in.origins[from]
	if o == nil || o.incarnation < r.Incarnation {
		o = &originDedupState{incarnation: r.Incarnation, items: map[uint64]*batchSubmission{}}
		in.origins[from] = o
	}
	if o.incarnation > r.Incarnation {
		return rejectSubmission(fresh) // sent before the submitting node restarted; no caller is waiting
	}
	o.update(r)
	known, pending := o.items[r.Number]
	if !pending {
		return rejectSubmission(fresh) // a late duplicate of a finished request
	}
	if known != nil && !known.isRejected() {
		return known
	}
	o.items[r.Number] = fresh
	item := in.queue.Push([]string{r.Group}, fresh.load.Cost(), fresh)
	if r.TimeoutNs > 0 {
		fresh.expiry = time.AfterFunc(time.Duration(r.TimeoutNs), func() { in.expire(item) })
	}
	in.signalReady()
	return fresh
}

// expire drops a batch if it is still queued. Its record stays, so that no duplicate request can append it later.
func (in *leaderInbox) expire(item *fairqueue.Item[string, *batchSubmission]) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if queued := in.queue.Remove(item); queued {
		item.Value.encoded = nil
		item.Value.complete(nodepb.SubmitResponse_OUTCOME_EXPIRED, 0, nil)
	}
}

func (in *leaderInbox) signalReady() {
	select {
	case in.ready <- struct{}{}:
	default:
	}
}

// hold holds back the batches with a batching.HoldGroup until release is called, which must happen once. Holds may
// overlap.
func (in *leaderInbox) hold(group string) (release func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.holds[group]++
	return func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.holds[group]--
		if in.holds[group] == 0 {
			delete(in.holds, group)
			in.signalReady()
		}
	}
}

func rejectSubmission(i *batchSubmission) *batchSubmission {
	i.complete(nodepb.SubmitResponse_OUTCOME_REJECTED, 0, nil)
	return i
}

// receivedBatchesOfEpoch reports whether this inbox received the batches of the Raft term epoch, that is, whether this
// node led that term.
func (in *leaderInbox) receivedBatchesOfEpoch(epoch uint64) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.epoch == epoch
}

// takeBatchesForNextEntry removes and returns as many batches as fit into one log entry, in fair order. The queue needs
// no admission: each node limits the batches that it has in flight.
func (in *leaderInbox) takeBatchesForNextEntry() (items []*batchSubmission) {
	in.mu.Lock()
	defer in.mu.Unlock()
	var load batching.Load
	mayEnter := func(s *batchSubmission) bool { return in.holds[batching.HoldGroup(s.group)] == 0 }
	for next := range in.queue.NextBatch(mayEnter) {
		load = load.Add(next.Value.load)
		if len(items) > 0 && !in.limits.FitsBatch(load) {
			break
		}
		in.queue.Serve(next)
		next.Value.stopExpiry()
		items = append(items, next.Value)
	}
	return items
}

// onBatchApplied is called by the state machine for every batch that it applies from the Raft term (epoch) that this
// inbox serves.
func (in *leaderInbox) onBatchApplied(
	epoch uint64, from string, incarnation, number, index uint64, results []*fsmpb.Result,
) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.epoch != epoch {
		return
	}
	if o := in.origins[from]; o != nil && o.incarnation == incarnation {
		if i := o.items[number]; i != nil {
			i.complete(nodepb.SubmitResponse_OUTCOME_APPLIED, index, results)
		}
	}
}
