package kv

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// maxRunningScripts limits how many Lua scripts run concurrently on a node. Each may use up to maxScriptBytes. One
// application gets two of the slots.
const maxRunningScripts = 3

// The limits on how long further scripts are added to one uncommitted batch (fsm.SpeculativeTx).
const (
	// maxDraftTime is short, because a conflict wastes the batch.
	maxDraftTime = 20 * time.Millisecond
	// maxReservedDraftTime applies while the keys are reserved. Passing them to the next node takes a commit and a read
	// index, during which no script of these keys runs. The turns of seven nodes must fit into one reservation.
	maxReservedDraftTime = 100 * time.Millisecond
)

func draftTimeFor(ticket uint64) time.Duration {
	if ticket != 0 {
		return maxReservedDraftTime
	}
	return maxDraftTime
}

// scriptCallCost is the cost of a call in a script queue. All calls count alike, so the value is arbitrary.
const scriptCallCost = time.Millisecond

// scriptQueues groups a node's Lua scripts by one of their Redis keys. The scripts of one queue run in turn on one
// uncommitted view of the data (fsm.SpeculativeTx) and share a log command, so they do not conflict with each other.
type scriptQueues struct {
	slots *fairqueue.Semaphore // by application

	mu     sync.Mutex
	byName map[scriptQueueName]*scriptQueue // a queue exists while its goroutine runs
}

// scriptQueueName identifies a script queue.
type scriptQueueName struct {
	applicationKey session.KeyHash
	key            scriptKey // 0 for scripts that declare none
}

// scriptQueue holds the unfinished calls for one key. It has a single flow.
type scriptQueue = fairqueue.Queue[struct{}, *scriptCall]

// scriptCall is one call of runScripts. Until done is closed, its fields belong to the queue's goroutine.
type scriptCall struct {
	ctx      context.Context
	encoder  commandEncoder
	pending  []*scriptJob
	outcomes []fsm.TxOutcome
	queue    scriptQueueName // in which it waits, or to which it moves
	hasMoved bool            // from another queue, which it may do once
	done     chan struct{}   // closed without outcomes if the call should move
}

// scriptJob is a transaction with scripts. It is small, because every connection can have maxBatchTransactions waiting.
type scriptJob struct {
	call    *scriptCall
	tx      *contract.Transaction
	replies []keyspace.Reply // of its latest run
	err     error            // likewise
	keys    scriptKeys       // that this run has accessed
}

func errTooManyScripts() error { return fairqueue.ErrOverloaded("scripts") }

// runScripts executes one or more leading transactions of a pipeline and returns their outcomes. The first transaction
// must contain a Lua script.
func (k *authenticatedApp) runScripts(
	ctx context.Context, e commandEncoder, pipeline []contract.Transaction,
) []fsm.TxOutcome {
	call := &scriptCall{ctx: ctx, encoder: e}
	for i := range min(len(pipeline), maxBatchTransactions) {
		if !hasScript(pipeline[i]) {
			break
		}
		call.pending = append(call.pending, &scriptJob{call: call, tx: &pipeline[i]})
	}
	call.queue = k.firstQueueOf(pipeline[0])
	for ; len(call.outcomes) == 0; call.hasMoved = true {
		call.done = make(chan struct{})
		if !k.enqueueScripts(call) {
			return failedOutcomes(errTooManyScripts(), 1)
		}
		<-call.done
	}
	return call.outcomes
}

// firstQueueOf returns the queue of the most contended key that t declares, and otherwise of its first.
func (k *authenticatedApp) firstQueueOf(t contract.Transaction) scriptQueueName {
	queue, keys := scriptQueueName{applicationKey: k.hash}, k.service.contendedKeys.declaredBy(t)
	if len(keys) > 0 {
		queue.key = keys[0]
	}
	return k.service.contendedKeys.bestQueue(queue, keys)
}

// enqueueScripts returns false if the call cannot expect its turn in time.
func (k *authenticatedApp) enqueueScripts(call *scriptCall) bool {
	all, name, flow := &k.service.scriptQueues, call.queue, []struct{}{{}}
	all.mu.Lock()
	defer all.mu.Unlock()
	queue := all.byName[name]
	if queue == nil {
		queue = &scriptQueue{}
		all.byName[name] = queue
		go k.drainScriptQueue(name)
	}
	if !queue.Admits(call.ctx, flow, scriptCallCost) {
		return false
	}
	queue.Push(flow, scriptCallCost, call)
	return true
}

// drainScriptQueue runs the jobs of a queue until it is empty.
func (k *authenticatedApp) drainScriptQueue(name scriptQueueName) {
	for jobs := k.nextScriptJobs(name); len(jobs) > 0; {
		release, err := k.admitAttempt(jobs[0])
		if err != nil {
			jobs[0].reject(err)
			k.service.scriptQueues.removeFirstCall(name)
			jobs = k.nextScriptJobs(name)
			continue
		}
		jobs = k.attemptScriptJobs(name)
		release()
	}
}

// attemptScriptJobs runs one batch of a queue, and its retries under a ticket. It returns the queue's next jobs.
func (k *authenticatedApp) attemptScriptJobs(name scriptQueueName) []*scriptJob {
	var ticket uint64
	jobs := k.nextScriptJobs(name)
	for len(jobs) > 0 {
		var outcomes []fsm.TxOutcome
		outcomes, ticket = k.executeAndCommitScriptJobs(jobs, ticket)
		for i, out := range outcomes {
			jobs[i].finish(out)
		}
		lastFailed := len(outcomes) > 0 && outcomes[len(outcomes)-1].Err != nil
		retriesUnderTicket := ticket != 0 && !lastFailed
		k.service.scriptQueues.returnCalls(name, retriesUnderTicket)
		jobs = k.nextScriptJobs(name)
		if ticket == 0 {
			break
		}
	}
	k.abandonReservation(ticket)
	return jobs
}

// nextScriptJobs returns the jobs for a queue's next batch, after it has removed the leading calls that are late or
// should move. If there are no jobs, the queue no longer exists.
func (k *authenticatedApp) nextScriptJobs(name scriptQueueName) []*scriptJob {
	all := &k.service.scriptQueues
	for {
		jobs := all.leadingJobs(name)
		if len(jobs) == 0 {
			return nil
		}
		first := jobs[0]
		switch target := k.bestQueueOf(first); {
		case k.service.isTooLateForBatch(first.call.ctx):
			first.reject(errTooManyScripts())
		case target == name:
			return jobs
		default:
			first.call.queue = target
		}
		all.removeFirstCall(name)
	}
}

// shortQueueCalls is the length of the longest queue that calls leave because of an undeclared key. Each needs a read
// index and a run of its own to find that key, whereas the calls of a longer queue share a commit where they are.
const shortQueueCalls = 8

// bestQueueOf returns the queue in which a job should wait. Until it has run, only its declared keys are known.
func (k *authenticatedApp) bestQueueOf(job *scriptJob) scriptQueueName {
	current, contended := job.call.queue, k.service.contendedKeys
	switch {
	case job.call.hasMoved || job.err != nil:
		return current
	case job.keys != nil && k.service.scriptQueues.lengthOf(current) <= shortQueueCalls:
		return contended.bestQueue(current, job.keys)
	}
	return contended.bestQueue(current, contended.declaredBy(*job.tx))
}

func (k *authenticatedApp) shouldMove(job *scriptJob) bool {
	return k.bestQueueOf(job) != job.call.queue
}

// finish records the outcome of a job, which must be the first pending one of its call.
func (job *scriptJob) finish(out fsm.TxOutcome) {
	if out.Err == nil && !out.Aborted {
		out.Replies = job.replies
	}
	job.call.outcomes = append(job.call.outcomes, out)
	job.call.pending = job.call.pending[1:]
}

// reject finishes a job with the error of its latest run, or else with err.
func (job *scriptJob) reject(err error) { job.finish(failedOutcomes(cmp.Or(job.err, err), 1)[0]) }

// removeFirstCall ends the first call of a queue, which must have one. The call does not count as served, or the queue
// would take its rejections for its rate, and admit more calls that become late.
func (q *scriptQueues) removeFirstCall(name scriptQueueName) {
	q.mu.Lock()
	defer q.mu.Unlock()
	queue := q.byName[name]
	first := queue.Next()
	queue.Remove(first)
	close(first.Value.done)
}

// lengthOf returns the number of unfinished calls in a queue, which must exist.
func (q *scriptQueues) lengthOf(name scriptQueueName) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.byName[name].Len()
}

// leadingJobs returns the jobs for the next batch. If there are none, it deletes the queue.
func (q *scriptQueues) leadingJobs(name scriptQueueName) (jobs []*scriptJob) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for call := range q.byName[name].Values() {
		jobs = append(jobs, call.pending...)
		if len(jobs) >= maxBatchTransactions {
			return jobs[:maxBatchTransactions]
		}
	}
	if len(jobs) == 0 {
		delete(q.byName, name)
	}
	return jobs
}

// returnCalls ends the calls that have outcomes. Their pending jobs are left to the client's next call, which bounds
// the memory held by results. If keys are reserved for a retry of those jobs, their call stays.
func (q *scriptQueues) returnCalls(name scriptQueueName, retriesUnderTicket bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	queue := q.byName[name]
	for next := queue.Next(); next != nil && len(next.Value.outcomes) > 0; next = queue.Next() {
		if retriesUnderTicket && len(next.Value.pending) > 0 {
			return
		}
		queue.Serve(next)
		close(next.Value.done)
	}
}

// executeAndCommitScriptJobs runs the scripts of the leading jobs and tries to commit their writes. It returns the
// outcomes of the jobs that finished, which may be none.
func (k *authenticatedApp) executeAndCommitScriptJobs(jobs []*scriptJob, ticket uint64) ([]fsm.TxOutcome, uint64) {
	if err := jobs[0].err; err != nil {
		return failedOutcomes(err, 1), ticket
	}
	nowMS, err := k.awaitLinearizableRead(jobs[0].call.ctx)
	if err != nil {
		return failedOutcomes(err, 1), ticket
	}
	release, err := k.acquireScriptSlot(jobs[0].call)
	if err != nil {
		return failedOutcomes(err, 1), ticket
	}
	defer release()
	releaseProcessor, err := k.service.processors.acquire(jobs[0].call.ctx, k.name, computesScript)
	if err != nil {
		return failedOutcomes(err, 1), ticket
	}
	batch, bytes := k.executeScriptsSpeculatively(jobs, nowMS, draftTimeFor(ticket))
	releaseProcessor()
	if len(batch) == 0 {
		return nil, ticket
	}
	if bytes <= 2*maxBatchBytes { // a larger batch holds its slot until committed, to bound memory
		releaseBytes, fitsBudget := k.service.replyBudget.tryReserve(k.name, bytes)
		defer releaseBytes()
		if fitsBudget {
			release()
		}
	}
	// the batch serves several clients, so no single one may cancel it
	ctx, cancel := k.service.core.WithTimeout(context.WithoutCancel(jobs[0].call.ctx))
	defer cancel()
	outcomes, next, work := k.prepareScripts(ctx, batch, nowMS, ticket)
	if next == stepReturn {
		return outcomes, ticket
	}
	more, reserved := k.submitTransactions(ctx, k.planCommand(ctx, batch[len(outcomes):], work), ticket)
	outcomes = append(outcomes, more...)
	if reserved.ticket == 0 {
		return outcomes, 0
	}
	ticket, err = k.awaitRetry(ctx, jobs[len(outcomes)], reserved)
	if err != nil {
		outcomes = append(outcomes, failedOutcomes(err, 1)...)
	}
	return outcomes, ticket
}

// acquireScriptSlot lets the queues of contended keys take turns with all others. A backlog of first attempts would
// otherwise hold up the one queue to which these move.
func (k *authenticatedApp) acquireScriptSlot(call *scriptCall) (release func(), err error) {
	member := "uncontended"
	if call.hasMoved || k.service.contendedKeys.isContended(call.queue) {
		member = "contended"
	}
	return k.service.scriptQueues.slots.AcquireAsMember(call.ctx, k.name, member)
}

// awaitRetry waits for the turn of a job that has conflicted. It returns ticket 0 if it has abandoned r instead: after
// an error, or because the job should move.
func (k *authenticatedApp) awaitRetry(ctx context.Context, job *scriptJob, r reservation) (ticket uint64, err error) {
	resolved := k.service.contendedKeys.add(job.call.queue, job.keys)
	defer resolved()
	if k.shouldMove(job) {
		k.abandonReservation(r.ticket)
		return 0, nil
	}
	if err := k.awaitTurn(ctx, r); err != nil {
		return 0, err
	}
	return r.ticket, nil
}

// isTooLateToStart reports whether less than a fifth of a request's time is left, which by default is one script's
// limit. A script that started now could fail with that limit although it is short.
func (s *Service) isTooLateToStart(ctx context.Context) bool {
	return hasLessTimeThan(ctx, s.config.RequestTimeout/5)
}

// isTooLateForBatch is isTooLateToStart with a margin for a read index and the batch's earlier scripts. Without it, a
// queue whose calls are all nearly late would commit one script at a time.
func (s *Service) isTooLateForBatch(ctx context.Context) bool {
	return hasLessTimeThan(ctx, s.config.RequestTimeout/4)
}

func hasLessTimeThan(ctx context.Context, d time.Duration) bool {
	deadline, limited := ctx.Deadline()
	return limited && time.Until(deadline) < d
}

// executeScriptsSpeculatively runs the jobs' scripts on one draft and returns the transactions to commit and their
// size. It stops at the first job that fails, because that job's partial writes remain in the draft. It also stops
// after draftTime, and when one log command could not take another transaction. It returns none if the first job
// writes, and turns out to belong into another queue.
func (k *authenticatedApp) executeScriptsSpeculatively(
	jobs []*scriptJob, nowMS int64, draftTime time.Duration,
) (batch []*fsmpb.Transaction, bytes int) {
	draft := k.service.fsm.NewSpeculativeTx(k.fsmKeyspaceAccess(nowMS))
	defer draft.Close()
	start := time.Now()
	var work keyspace.Work
	for _, job := range jobs {
		if k.service.isTooLateToStart(job.call.ctx) {
			job.err = errTooManyScripts()
			break
		}
		run := scriptExecution{commandEncoder: job.call.encoder, draft: draft, clock: &k.service.scriptClock}
		run.decoder.hasProcessor = true
		tx := run.executeSpeculatively(job.call.ctx, *job.tx)
		job.replies, job.keys, job.err = run.replies, run.keys, run.err
		if job.err != nil {
			break
		}
		if len(batch) == 0 && run.hasWriteCommand && k.shouldMove(job) {
			break
		}
		batch = append(batch, tx)
		bytes += run.bytes
		work += run.work
		if bytes > maxBatchBytes || work > fsm.MaxPipelineWork || time.Since(start) > draftTime {
			break
		}
	}
	return batch, bytes
}
