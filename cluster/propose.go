package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"google.golang.org/protobuf/proto"
)

// Propose appends data to the log if this node is the leader. It blocks only while Raft's queue is full, for at most
// Config.EnqueueTimeout. Proposals from one goroutine enter the log in call order. data is copied and must not exceed
// MaxEntryBytes.
func (c *Cluster) Propose(data []byte) *Proposal {
	return c.proposeStateMachineEntry(kindApplication, data)
}

// ProposeInvisibleToReads is like Propose, for data that does not affect the result of any read. ReadIndex skips such
// entries, so reads do not wait for them.
func (c *Cluster) ProposeInvisibleToReads(data []byte) *Proposal {
	return c.proposeStateMachineEntry(kindMaintenance, data)
}

func (c *Cluster) proposeStateMachineEntry(kind byte, data []byte) *Proposal {
	if len(data) > MaxEntryBytes {
		return failedProposal(wrapError(CodeNotLeader, ErrInvalid, "entry of %d bytes, at most %d", len(data), MaxEntryBytes))
	}
	if _, ok := c.LeaderEpoch(); !ok {
		return failedProposal(ErrNotLeader)
	}
	entry := make([]byte, 1+len(data))
	entry[0] = kind
	copy(entry[1:], data)
	return c.propose(entry)
}

// proposeInternalEntry proposes an internal entry and waits for its outcome.
func (c *Cluster) proposeInternalEntry(ctx context.Context, in *clusterpb.Internal) error {
	body, err := proto.Marshal(in)
	if err != nil {
		return err
	}
	p := c.propose(append([]byte{kindInternal}, body...))
	select {
	case <-p.Done():
		return p.Err()
	case <-ctx.Done():
		return wrapError(CodeOutcomeUnknown, context.Cause(ctx), "timed out waiting for the outcome")
	}
}

// propose passes a framed entry to Raft. Raft's futures can only block, so a goroutine waits for each. Shutdown waits
// for these goroutines.
func (c *Cluster) propose(entry []byte) *Proposal {
	r := c.raft.Load()
	if r == nil {
		return failedProposal(wrapError(CodeNotLeader, ErrNoCluster, "propose"))
	}
	if !c.proposals.tryBegin() {
		return failedProposal(wrapError(CodeNotLeader, ErrClosed, "propose"))
	}
	p := &Proposal{done: make(chan struct{})}
	c.pendingProposals.Add(1)
	future := r.Apply(entry, c.cfg.EnqueueTimeout)
	go func() {
		defer c.proposals.finish()
		p.err = proposalError(future)
		c.pendingProposals.Add(-1)
		p.index = future.Index()
		c.detectStuckLeadershipTransfer(p.err)
		close(p.done)
	}()
	return p
}

// proposalError waits for a future and classifies its outcome. An entry without an index never reached the log. After
// any other failure the entry is in the leader's log, and a later leader may commit it.
func proposalError(future raft.ApplyFuture) error {
	err := future.Error()
	if err == nil {
		if failure, ok := future.Response().(error); ok {
			return wrapError(CodeOutcomeUnknown, failure, "entry %d is committed and was not applied", future.Index())
		}
		return nil
	}
	if future.Index() == 0 {
		return wrapError(CodeNotLeader, err, "not proposed")
	}
	return wrapError(CodeOutcomeUnknown, err, "entry %d", future.Index())
}

// detectStuckLeadershipTransfer guards against a stuck leadership transfer (hashicorp/raft#696: the flag can survive
// into a later term, in which the leader then rejects every entry). A transfer takes at most one election timeout and
// Shutdown attempts two, so uninterrupted rejections for four timeouts indicate this bug. The node then stops, because
// only a restart resets Raft.
func (c *Cluster) detectStuckLeadershipTransfer(err error) {
	if c.stuckTransfer.observe(errors.Is(err, raft.ErrLeadershipTransferInProgress), time.Now(), 4*c.cfg.ElectionTimeout) {
		c.failFatally(
			wrapError(
				CodeClosed,
				err,
				"Raft rejects every entry because of a stuck leadership transfer; restart this node",
			),
		)
	}
}

// stuckTransferDetector tracks how long entries have been rejected because of a transfer.
type stuckTransferDetector struct {
	mu          sync.Mutex
	since, last time.Time // of the consecutive rejections
}

// observe records one outcome and reports whether rejections have lasted longer than limit. Rejections further apart
// than limit belong to different transfers.
func (d *stuckTransferDetector) observe(rejected bool, now time.Time, limit time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !rejected {
		d.since = time.Time{}
		return false
	}
	if d.since.IsZero() || now.Sub(d.last) > limit {
		d.since = now
	}
	d.last = now
	return now.Sub(d.since) > limit
}

// inFlightOperations counts operations in progress and can be closed to new ones.
type inFlightOperations struct {
	mu     sync.Mutex
	closed bool
	n      int
	empty  chan struct{} // created by close; closed when n is 0
}

// tryBegin starts an operation, or returns false if the gate is closed.
func (o *inFlightOperations) tryBegin() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return false
	}
	o.n++
	return true
}

// finish finishes an operation.
func (o *inFlightOperations) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.n--
	if o.closed && o.n == 0 {
		close(o.empty)
	}
}

// close rejects new operations and returns a channel that is closed when all have finished. It must be called at most
// once.
func (o *inFlightOperations) close() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed, o.empty = true, make(chan struct{})
	if o.n == 0 {
		close(o.empty)
	}
	return o.empty
}
