package raftlog

import (
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// batchSubmission is one node's batch at the leader.
type batchSubmission struct {
	origin      string
	incarnation uint64
	number      uint64
	commands    int
	encoded     []byte

	done    chan struct{} // closed when the fields below are set
	once    sync.Once
	outcome nodepb.SubmitResponse_Outcome
	index   uint64
	results []*fsmpb.Result
}

func (i *batchSubmission) complete(o nodepb.SubmitResponse_Outcome, index uint64, results []*fsmpb.Result) {
	i.once.Do(func() {
		i.outcome = o
		i.index = index
		i.results = results
		close(i.done)
	})
}

// isRejected reports whether the batch was rejected, and so is in no entry.
func (i *batchSubmission) isRejected() bool {
	select {
	case <-i.done:
		return i.outcome == nodepb.SubmitResponse_OUTCOME_REJECTED
	default:
		return false
	}
}

// nodeBatchDedupState is the leader's record of one node's batches in the current Raft term, for deduplicating retries.
type nodeBatchDedupState struct {
	incarnation uint64
	oldest      uint64 // lower numbers are finished at the origin
	items       map[uint64]*batchSubmission
}

// leaderInbox receives all nodes' batches on the leader, including its own. It serves one Raft term (epoch) at a time.
type leaderInbox struct {
	limits  Limits
	mu      sync.Mutex
	epoch   uint64 // current, or the last one while closed
	closed  bool
	queue   []*batchSubmission
	origins map[string]*nodeBatchDedupState
	ready   chan struct{} // capacity 1: signals new batches
}

func newLeaderInbox(l Limits) *leaderInbox {
	return &leaderInbox{limits: l, closed: true, origins: map[string]*nodeBatchDedupState{}, ready: make(chan struct{}, 1)}
}

// openEpoch starts accepting batches for the Raft term epoch. Reopening the same term keeps its deduplication state.
func (b *leaderInbox) openEpoch(epoch uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rejectQueueLocked()
	if epoch != b.epoch {
		b.epoch, b.origins = epoch, map[string]*nodeBatchDedupState{}
	}
	b.closed = false
}

// closeEpoch stops accepting batches for the current Raft term and rejects the queued ones, which are not in any log
// entry. Proposed batches still complete when applied, because entries committed just before leadership was lost are
// applied afterward.
func (b *leaderInbox) closeEpoch() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rejectQueueLocked()
	b.closed = true
}

func (b *leaderInbox) rejectQueueLocked() {
	for _, i := range b.queue {
		rejectSubmission(i)
	}
	b.queue = nil
}

// submit queues a batch, or returns the earlier submission with the same number.
func (b *leaderInbox) submit(from string, r *nodepb.SubmitRequest) *batchSubmission {
	fresh := &batchSubmission{
		origin: from, incarnation: r.Incarnation, number: r.Number, commands: int(r.Commands), encoded: r.Batch,
		done: make(chan struct{}),
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// A rejection means only that this request did not append the batch. A retry may be accepted.
	if b.closed || r.Epoch != b.epoch || len(b.queue) >= b.limits.InboxBatches {
		return rejectSubmission(fresh)
	}
	o := b.origins[from]
	if o == nil || o.incarnation < r.Incarnation {
		o = &nodeBatchDedupState{incarnation: r.Incarnation, items: map[uint64]*batchSubmission{}}
		b.origins[from] = o
	}
	if o.incarnation > r.Incarnation {
		return rejectSubmission(fresh) // sent before the submitting node restarted; no caller is waiting
	}
	if known := o.items[r.Number]; known != nil && !known.isRejected() {
		return known
	}
	o.pruneBelow(r.OldestPending)
	if r.Number < o.oldest {
		return rejectSubmission(fresh) // a late duplicate of a finished request
	}
	// The oldest batch is exempt from the limit, because no record can be pruned until it has finished.
	if r.Number > o.oldest && len(o.items) >= b.limits.InboxBatches {
		return rejectSubmission(fresh)
	}
	o.items[r.Number] = fresh
	b.queue = append(b.queue, fresh)
	select {
	case b.ready <- struct{}{}:
	default:
	}
	return fresh
}

func rejectSubmission(i *batchSubmission) *batchSubmission {
	i.complete(nodepb.SubmitResponse_OUTCOME_REJECTED, 0, nil)
	return i
}

func (o *nodeBatchDedupState) pruneBelow(oldestBatchNumber uint64) {
	if oldestBatchNumber <= o.oldest {
		return
	}
	o.oldest = oldestBatchNumber
	for number := range o.items {
		if number < oldestBatchNumber {
			delete(o.items, number)
		}
	}
}

// receivedBatchesOfEpoch reports whether this inbox received the batches of the Raft term epoch, that is, whether this
// node led that term.
func (b *leaderInbox) receivedBatchesOfEpoch(epoch uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.epoch == epoch
}

// takeBatchesForNextEntry removes and returns as many batches from the front of the queue as fit into one log entry.
func (b *leaderInbox) takeBatchesForNextEntry() (items []*batchSubmission) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var n, commands, bytes int
	for n < len(b.queue) {
		i := b.queue[n]
		if n > 0 && (commands+i.commands > b.limits.BatchCommands || bytes+len(i.encoded) > b.limits.BatchBytes) {
			break
		}
		n++
		commands += i.commands
		bytes += len(i.encoded)
	}
	items = append(items, b.queue[:n]...)
	clear(b.queue[:n])
	b.queue = b.queue[n:]
	if len(b.queue) == 0 {
		b.queue = nil
	}
	return items
}

// onBatchApplied is called by the state machine for every batch that it applies from the Raft term (epoch) that this
// inbox serves.
func (b *leaderInbox) onBatchApplied(
	epoch uint64, from string, incarnation, number, index uint64, results []*fsmpb.Result,
) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.epoch != epoch {
		return
	}
	if o := b.origins[from]; o != nil && o.incarnation == incarnation {
		if i := o.items[number]; i != nil {
			i.complete(nodepb.SubmitResponse_OUTCOME_APPLIED, index, results)
		}
	}
}
