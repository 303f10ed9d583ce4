package kv

import (
	"context"
	"fmt"
	"hash/maphash"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// reservation is the place of a transaction's retry among the writers of its keys. The zero value is none.
type reservation struct {
	ticket uint64 // 0 = none
	index  uint64 // of the entry that has issued the ticket
}

// awaitTurn waits until no earlier reservation blocks r. If it fails, it has abandoned r.
func (k *authenticatedApp) awaitTurn(ctx context.Context, r reservation) error {
	if r.ticket == 0 {
		return nil
	}
	s := k.service
	for index := r.index; s.log.WaitApplied(ctx, index) == nil; index++ {
		index = s.log.AppliedIndex()
		if !s.fsm.IsKeyReservationBlocked(k.name, r.ticket) {
			return nil
		}
	}
	k.abandonReservation(r.ticket)
	return errTooManyScripts()
}

// Scripts that conflict with each other commit one by one, and each retry waits in the same queues as the first
// attempts of further scripts. With a second of backlog, only a few would commit each second. So while many
// transactions wait for a retry, further scripts wait before their first attempt.
const (
	// manyReservations of one application limit its attempts. One node's attempts must be able to reach this number.
	manyReservations = maxContendedAttempts / 2
	// maxContendedAttempts is for each script at a node. Those of seven nodes fit into the 256 reservations.
	maxContendedAttempts = 32
)

// attemptLimit has slots for each script, so that one which conflicts holds up no other. It is safe for concurrent use.
type attemptLimit struct {
	seed  maphash.Seed
	slots *fairqueue.Semaphore
}

func newAttemptLimit() attemptLimit {
	return attemptLimit{maphash.MakeSeed(), fairqueue.NewFlowLimit(maxContendedAttempts, "conflicting scripts")}
}

// acquire waits for a slot of the first script of t.
func (l attemptLimit) acquire(
	ctx context.Context, application string, t contract.Transaction,
) (release func(), err error) {
	var sourceOrSHA string
	if args := firstScriptArgs(t); len(args) > 0 {
		sourceOrSHA = args[0]
	}
	return l.slots.Acquire(ctx, fmt.Sprintf("%s %x", application, maphash.String(l.seed, sourceOrSHA)))
}

// admitAttempt waits until a batch that begins with job may run without a ticket. The caller must call release once the
// batch has no ticket again.
func (k *authenticatedApp) admitAttempt(job *scriptJob) (release func(), err error) {
	if k.service.fsm.KeyReservations(k.name) < manyReservations {
		return func() {}, nil
	}
	return k.service.attemptLimit.acquire(job.call.ctx, k.name, *job.tx)
}

// abandonReservation releases the keys of a transaction that will not be retried. Otherwise their writers would wait
// until the reservation expires, as they still do if the release fails. It does not block, and ignores ticket 0.
func (k *authenticatedApp) abandonReservation(ticket uint64) {
	if ticket == 0 {
		return
	}
	go func() {
		ctx, cancel := k.service.core.WithTimeout(context.Background())
		defer cancel()
		// An empty transaction uses the share of the application's deletions, so it passes a backlog of writes.
		_, _, _ = k.submitPlanned(ctx, plannedCommand{transactions: []*fsmpb.Transaction{{}}}, ticket)
	}()
}
