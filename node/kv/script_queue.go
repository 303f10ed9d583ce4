package kv

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Limits on how many Lua scripts run concurrently on a node. Each may use up to maxScriptBytes.
const (
	maxRunningScripts = 3
	maxRunningPerKey  = 2 // per application key, so that a slot stays free for other keys
)

// maxDraftTime limits how long further scripts are added to one uncommitted batch (fsm.SpeculativeTx), so that the
// batch commits before its key reservation expires.
const maxDraftTime = 20 * time.Millisecond

// scriptQueues groups a node's Lua scripts by their first Redis key. The scripts of one queue run in turn on one
// uncommitted view of the data (fsm.SpeculativeTx) and share a log command, so they do not conflict with each other.
type scriptQueues struct {
	slots chan struct{}

	mu    sync.Mutex
	byKey map[session.KeyHash]*perAppKeyScriptQueues
}

// perAppKeyScriptQueues holds the script queues of one application key. A queue exists while its goroutine runs.
type perAppKeyScriptQueues struct {
	slots   chan struct{}
	waiting map[string][]*scriptJob
}

// scriptJob is a transaction with scripts.
type scriptJob struct {
	ctx      context.Context
	encoder  commandEncoder
	tx       contract.Transaction
	draft    scriptExecution    // the latest
	outcome  chan fsm.TxOutcome // closed without a value if the job is deferred to the next runScripts call
	progress *bool              // shared by the jobs of a pipeline; true once any of them has finished
}

// runScripts executes one or more leading transactions of a pipeline and returns their outcomes. The first transaction
// must contain a Lua script.
func (k *authenticatedApp) runScripts(
	ctx context.Context, e commandEncoder, pipeline []contract.Transaction,
) (outcomes []fsm.TxOutcome) {
	var jobs []*scriptJob
	progress := new(bool)
	for _, t := range pipeline[:min(len(pipeline), maxBatchTransactions)] {
		if !hasScript(t) {
			break
		}
		jobs = append(jobs, &scriptJob{ctx: ctx, encoder: e, tx: t, outcome: make(chan fsm.TxOutcome, 1), progress: progress})
	}
	k.enqueueScripts(scriptQueueName(pipeline[0]), jobs)
	for _, job := range jobs {
		if out, ok := <-job.outcome; ok {
			outcomes = append(outcomes, out)
		}
	}
	return outcomes
}

func (k *authenticatedApp) enqueueScripts(name string, jobs []*scriptJob) {
	all := &k.service.scriptQueues
	all.mu.Lock()
	queues := all.byKey[k.hash]
	if queues == nil {
		queues = &perAppKeyScriptQueues{slots: make(chan struct{}, maxRunningPerKey), waiting: map[string][]*scriptJob{}}
		all.byKey[k.hash] = queues
	}
	waiting, running := queues.waiting[name]
	queues.waiting[name] = append(waiting, jobs...)
	if !running {
		go k.drainScriptQueue(queues, name)
	}
	all.mu.Unlock()
}

func scriptQueueName(t contract.Transaction) string {
	if args := t.Commands[slices.IndexFunc(t.Commands, isScriptCommand)].Args; len(args) > 2 && args[1] != "0" {
		return args[2]
	}
	return ""
}

// drainScriptQueue runs the jobs of a queue until it is empty.
func (k *authenticatedApp) drainScriptQueue(queues *perAppKeyScriptQueues, name string) {
	all := &k.service.scriptQueues
	var jobs []*scriptJob
	for ticket := uint64(0); ; {
		all.mu.Lock()
		jobs = append(jobs, queues.waiting[name]...)
		queues.waiting[name] = nil
		if len(jobs) == 0 {
			delete(queues.waiting, name)
			if len(queues.waiting) == 0 {
				delete(all.byKey, k.hash)
			}
			all.mu.Unlock()
			return
		}
		all.mu.Unlock()
		var outcomes []fsm.TxOutcome
		outcomes, ticket = k.executeAndCommitScriptJobs(jobs, queues.slots, ticket)
		for i, out := range outcomes {
			if out.Err == nil && !out.Aborted {
				out.Replies = jobs[i].draft.replies
			}
			*jobs[i].progress = true
			jobs[i].outcome <- out
		}
		lastFailed := len(outcomes) > 0 && outcomes[len(outcomes)-1].Err != nil
		// Once a pipeline has results, defer its remaining jobs to the next call, which bounds the memory held by results.
		// Keep them if keys are reserved for a retry (ticket != 0).
		jobs = slices.DeleteFunc(slices.Delete(jobs, 0, len(outcomes)), func(job *scriptJob) bool {
			leave := *job.progress && (ticket == 0 || lastFailed)
			if leave {
				close(job.outcome)
			}
			return leave
		})
	}
}

// executeAndCommitScriptJobs runs the scripts of the leading jobs and tries to commit their writes. It returns the
// outcomes of the jobs that finished, which may be none.
func (k *authenticatedApp) executeAndCommitScriptJobs(
	jobs []*scriptJob, slots chan struct{}, ticket uint64,
) ([]fsm.TxOutcome, uint64) {
	if err := jobs[0].draft.err; err != nil {
		return failedOutcomes(err, 1), ticket
	}
	nowMS, err := k.awaitLinearizableRead(jobs[0].ctx)
	if err != nil {
		return failedOutcomes(err, 1), ticket
	}
	release, ok := acquireSemaphores(jobs[0].ctx, slots, k.service.scriptQueues.slots)
	defer release()
	if !ok {
		return failedOutcomes(errScriptQueueTimeout(), 1), ticket
	}
	batch, bytes := k.executeScriptsSpeculatively(jobs, nowMS)
	if len(batch) == 0 {
		return nil, ticket
	}
	if bytes <= 2*maxBatchBytes { // a larger batch holds its semaphore slots until committed, to bound memory
		release()
	}
	var outcomes []fsm.TxOutcome
	if ticket == 0 {
		if outcomes, ok = k.runLocally(batch, nowMS); ok {
			return outcomes, 0
		}
	}
	// the batch serves several clients, so no single one may cancel it
	ctx, cancel := k.service.core.WithTimeout(context.Background())
	defer cancel()
	more, ticket := k.submitTransactions(ctx, batch[len(outcomes):], ticket)
	return append(outcomes, more...), ticket
}

// acquireSemaphores acquires one slot of each semaphore. The caller must call release even if ok is false; calling it
// twice is safe.
func acquireSemaphores(ctx context.Context, semaphores ...chan struct{}) (release func(), ok bool) {
	held := 0
	release = func() {
		for ; held > 0; held-- {
			<-semaphores[held-1]
		}
	}
	for held < len(semaphores) && ctx.Err() == nil {
		select {
		case semaphores[held] <- struct{}{}:
			held++
		case <-ctx.Done():
		}
	}
	return release, held == len(semaphores)
}

// executeScriptsSpeculatively runs the jobs' scripts on one draft and returns the transactions to commit and their
// size. It stops at the first job that fails, because that job's partial writes remain in the draft.
func (k *authenticatedApp) executeScriptsSpeculatively(
	jobs []*scriptJob, nowMS int64,
) (batch []*fsmpb.Transaction, bytes int) {
	draft := k.service.fsm.NewSpeculativeTx(k.fsmKeyspaceAccess(nowMS))
	start := time.Now()
	for _, job := range jobs[:min(len(jobs), maxBatchTransactions)] {
		job.draft = scriptExecution{commandEncoder: job.encoder, draft: draft, clock: &k.service.scriptClock}
		tx := job.draft.executeSpeculatively(job.ctx, job.tx)
		if job.draft.err != nil {
			break
		}
		batch, bytes = append(batch, tx), bytes+job.draft.bytes
		if bytes > maxBatchBytes || time.Since(start) > maxDraftTime {
			break
		}
	}
	return batch, bytes
}
