package raftlog

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// submitTimeout bounds one question about a batch; then it is asked again under the same number.
	submitTimeout = 2 * time.Second
	// retryMin and retryMax bound the wait between two questions.
	retryMin = 2 * time.Millisecond
	retryMax = 50 * time.Millisecond
)

// forwarder sees the batches of this node through to their outcome: it brings each to the leader, asks again when an
// answer is lost, and brings it to the next leader when it is certain that the last one had no effect.
type forwarder struct {
	log     *Log
	tracker *tracker
}

// deliver returns when every command of b is answered, or withdrawn by its caller.
func (f *forwarder) deliver(b *batching.Batch) {
	pause := retryMin
	for {
		lead, changed := f.log.cluster.Leadership()
		if lead.NodeID != "" {
			if a := f.tracker.begin(b, lead.Epoch); a != nil {
				if f.try(a, lead) == outcomeAnswered {
					return
				}
				b.Retract()
			}
		}
		if !b.Wanted() {
			return
		}
		select {
		case <-changed:
			pause = retryMin
		case <-time.After(pause):
			pause = min(2*pause, retryMax)
		case <-f.log.stopped:
			b.Fail(session.ErrStopping())
			return
		}
	}
}

// try makes one attempt with one leader and returns its outcome.
func (f *forwarder) try(a *attempt, lead cluster.Leadership) outcome {
	request := f.request(a)
	uncertain := false
	for pause := retryMin; ; pause = min(2*pause, retryMax) {
		switch f.ask(lead, a, request) {
		case verdictUnknown:
			uncertain = true // it may be in the log: only the log, or the same leader, can tell now
		case verdictUnsent, verdictRefused:
			if !uncertain {
				decided, _ := f.tracker.decide(a, outcomeNothing)
				return decided
			}
		}
		select {
		case <-a.decided:
			return a.outcome
		case <-time.After(pause):
		case <-f.log.stopped:
			f.tracker.fail(a, session.ErrOutcomeUnknown())
			return a.outcome
		}
	}
}

type verdict int

const (
	verdictUnsent  verdict = iota // it did not reach the leader
	verdictRefused                // it reached the leader and is not in the log by this question
	verdictUnknown                // it may be in the log
	verdictApplied                // the commands are answered
)

// ask asks the leader once for the outcome of a.
func (f *forwarder) ask(lead cluster.Leadership, a *attempt, request *nodepb.SubmitRequest) verdict {
	request.OldestPending = f.tracker.oldest()
	if lead.Self {
		return f.askSelf(a, request)
	}
	ctx, cancel := context.WithTimeout(context.Background(), submitTimeout)
	defer cancel()
	go func() { // the own log may know first, or know that nobody will
		select {
		case <-a.decided:
		case <-f.log.stopped:
		case <-ctx.Done():
		}
		cancel()
	}()
	payload, err := proto.Marshal(request)
	if err != nil {
		return verdictUnsent
	}
	answer, err := f.log.cluster.Call(ctx, lead.NodeID, methodSubmit, payload)
	switch {
	case errors.Is(err, cluster.ErrUnreachable), errors.Is(err, cluster.ErrUnknownNode):
		return verdictUnsent
	case err != nil:
		return verdictUnknown
	}
	var response nodepb.SubmitResponse
	if err := proto.Unmarshal(answer, &response); err != nil {
		return verdictUnknown
	}
	return f.accept(a, &response)
}

func (f *forwarder) accept(a *attempt, r *nodepb.SubmitResponse) verdict {
	switch r.Outcome {
	case nodepb.SubmitResponse_OUTCOME_REJECTED:
		return verdictRefused
	case nodepb.SubmitResponse_OUTCOME_APPLIED:
		results := make([]*fsmpb.Result, len(r.Results))
		for i, encoded := range r.Results {
			results[i] = new(fsmpb.Result)
			if err := results[i].UnmarshalVT(encoded); err != nil {
				return verdictUnknown
			}
		}
		if len(results) != len(a.commands) {
			return verdictUnknown
		}
		f.tracker.resolve(a, r.Index, results)
		return verdictApplied
	default:
		return verdictUnknown
	}
}

// askSelf is ask for the leader's own batches, without encoding.
func (f *forwarder) askSelf(a *attempt, request *nodepb.SubmitRequest) verdict {
	item := f.log.inbox.submit(f.log.cluster.NodeID(), request)
	select {
	case <-item.done:
	case <-a.decided:
		return verdictUnknown
	case <-f.log.stopped:
		return verdictUnknown
	}
	switch item.outcome {
	case nodepb.SubmitResponse_OUTCOME_APPLIED:
		f.tracker.resolve(a, item.index, item.results)
		return verdictApplied
	case nodepb.SubmitResponse_OUTCOME_REJECTED:
		return verdictRefused
	default:
		return verdictUnknown
	}
}

// request encodes an attempt.
func (f *forwarder) request(a *attempt) *nodepb.SubmitRequest {
	self, incarnation := f.log.cluster.NodeID(), f.log.cluster.Incarnation()
	return &nodepb.SubmitRequest{
		Epoch: a.epoch, Incarnation: incarnation, Number: a.number, Commands: uint32(len(a.commands)),
		Batch: batching.AppendBatch(nil, self, incarnation, a.number, a.commands.Encoded()),
	}
}
