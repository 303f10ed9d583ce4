package raftlog

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

const (
	// submitTimeout limits one submit RPC. The batch is then resubmitted under the same number.
	submitTimeout = 2 * time.Second
	// localResultsWait is how long a node waits to apply a batch whose results the leader has omitted. It then requests
	// them, because a reply may hold the only copy of a value.
	localResultsWait = time.Second
	// retryMin and retryMax bound the backoff between retries.
	retryMin = 2 * time.Millisecond
	retryMax = 50 * time.Millisecond
)

// batchForwarder drives this node's batches to completion. It sends each to the leader, retries when a response is
// lost, and sends it to the next leader once the previous attempt is known to have had no effect.
type batchForwarder struct {
	log     *Log
	tracker *batchAttemptTracker
}

// deliver returns when every command of b has completed or was withdrawn by its caller, or when b has expired.
func (f *batchForwarder) deliver(b *batching.Batch) {
	pause := retryMin
	for {
		lead, changed := f.log.cluster.Leadership()
		if lead.NodeID != "" {
			if a := f.tracker.begin(b, lead.Epoch); a != nil {
				switch f.attemptDelivery(a, lead) {
				case outcomeCompleted:
					noteLeaderChange(b, changed)
					return
				case outcomeExpired:
					b.MarkExpired()
					return
				}
			}
		}
		b.Requeue()
		if !b.HasWaiters() {
			return
		}
		select {
		case <-changed:
			pause = retryMin
		case <-time.After(pause):
			pause = min(2*pause, retryMax)
		case <-f.log.stopped:
			b.Fail(contract.ErrStopping())
			return
		}
	}
}

// noteLeaderChange marks a batch that a later leader has committed.
func noteLeaderChange(b *batching.Batch, changed <-chan struct{}) {
	select {
	case <-changed:
		b.MarkInterrupted()
	default:
	}
}

// attemptDelivery makes one attempt with one leader and returns its outcome.
func (f *batchForwarder) attemptDelivery(a *batchSubmitAttempt, lead cluster.Leadership) batchAttemptOutcome {
	request := f.buildRequest(a)
	uncertain := false
	for pause := retryMin; ; pause = min(2*pause, retryMax) {
		wait := pause
		switch f.submit(lead, a, request) {
		case statusResultsOmitted:
			uncertain = true // a rejected retry says nothing about the applied batch
			request.AllResults = true
			wait = localResultsWait
		case statusResultsTooLarge:
			return f.awaitLocalResults(a)
		case statusExpired:
			decided, _ := f.tracker.setOutcome(a, outcomeExpired)
			return decided
		case statusUnknown:
			uncertain = true // the batch may be in the log; only the log or the same leader can now tell
		case statusUnsent, statusRejected:
			if !uncertain {
				decided, _ := f.tracker.setOutcome(a, outcomeNoEffect)
				return decided
			}
		}
		select {
		case <-a.pending.Done():
			return a.outcome
		case <-time.After(wait):
		case <-f.log.stopped:
			f.tracker.fail(a, contract.ErrOutcomeUnknown())
			return a.outcome
		}
	}
}

// awaitLocalResults waits until this node has applied a committed batch. A retry would get no results either.
func (f *batchForwarder) awaitLocalResults(a *batchSubmitAttempt) batchAttemptOutcome {
	f.tracker.requireLocalResults(a)
	select {
	case <-a.pending.Done():
	case <-f.log.stopped:
		f.tracker.fail(a, contract.ErrOutcomeUnknown())
	}
	return a.outcome
}

type batchSubmitStatus int

const (
	statusUnsent          batchSubmitStatus = iota // it did not reach the leader
	statusRejected                                 // this request did not append the batch
	statusExpired                                  // no request has appended it, and none will
	statusUnknown                                  // it may be in the log
	statusApplied                                  // the commands have completed
	statusResultsOmitted                           // it is applied, and the leader sends its results on request
	statusResultsTooLarge                          // it is applied, but the leader cannot send its results
)

// submit sends a to the leader once.
func (f *batchForwarder) submit(
	lead cluster.Leadership, a *batchSubmitAttempt, request *nodepb.SubmitRequest,
) batchSubmitStatus {
	request.Pending = f.tracker.pendingBefore(a.number)
	if !a.expiry.IsZero() {
		request.TimeoutNs = int64(max(time.Until(a.expiry), time.Nanosecond))
	}
	if lead.Self {
		return f.submitLocal(a, request)
	}
	ctx, cancel := context.WithTimeout(a.pending, submitTimeout) // the local log may decide the outcome first
	defer cancel()
	payload, err := proto.Marshal(request)
	if err != nil {
		return statusUnsent
	}
	reply, err := f.log.cluster.Call(ctx, lead.NodeID, methodSubmit, payload)
	switch {
	case errors.Is(err, cluster.ErrUnreachable), errors.Is(err, cluster.ErrUnknownNode):
		return statusUnsent
	case cluster.IsReplyTooLarge(err):
		return statusResultsTooLarge
	case err != nil:
		return statusUnknown
	}
	var response nodepb.SubmitResponse
	if err := proto.Unmarshal(reply, &response); err != nil {
		return statusUnknown
	}
	return f.handleResponse(a, &response)
}

func (f *batchForwarder) handleResponse(a *batchSubmitAttempt, r *nodepb.SubmitResponse) batchSubmitStatus {
	switch r.Outcome {
	case nodepb.SubmitResponse_OUTCOME_REJECTED:
		return statusRejected
	case nodepb.SubmitResponse_OUTCOME_EXPIRED:
		return statusExpired
	case nodepb.SubmitResponse_OUTCOME_RESULTS_OMITTED:
		return statusResultsOmitted
	case nodepb.SubmitResponse_OUTCOME_APPLIED:
		results := make([]*fsmpb.Result, len(r.Results))
		for i, encoded := range r.Results {
			results[i] = new(fsmpb.Result)
			if err := results[i].UnmarshalVT(encoded); err != nil {
				return statusUnknown
			}
		}
		if len(results) != len(a.commands) {
			return statusUnknown
		}
		f.tracker.resolve(a, r.Index, results)
		return statusApplied
	default:
		return statusUnknown
	}
}

// submitLocal is submit for the leader's own batches, without an RPC.
func (f *batchForwarder) submitLocal(a *batchSubmitAttempt, request *nodepb.SubmitRequest) batchSubmitStatus {
	item := f.log.inbox.submit(f.log.cluster.NodeID(), request)
	select {
	case <-item.done:
	case <-a.pending.Done():
		return statusUnknown
	case <-f.log.stopped:
		return statusUnknown
	}
	switch item.outcome {
	case nodepb.SubmitResponse_OUTCOME_APPLIED:
		f.tracker.resolve(a, item.index, item.results)
		return statusApplied
	case nodepb.SubmitResponse_OUTCOME_REJECTED:
		return statusRejected
	case nodepb.SubmitResponse_OUTCOME_EXPIRED:
		return statusExpired
	default:
		return statusUnknown
	}
}

// buildRequest encodes an attempt.
func (f *batchForwarder) buildRequest(a *batchSubmitAttempt) *nodepb.SubmitRequest {
	self, incarnation := f.log.cluster.NodeID(), f.log.cluster.Incarnation()
	return &nodepb.SubmitRequest{
		Epoch: a.epoch, Incarnation: incarnation, Number: a.number, Commands: uint32(len(a.commands)),
		Batch: batching.AppendEncodedBatch(nil, self, incarnation, a.number, a.commands.Encoded()),
		Group: a.group, WorkNs: int64(a.commands.Work()),
	}
}
