package kv

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Bounds of the scripts that run at once on a node, each with up to maxScriptBytes.
const (
	maxRunningScripts = 3
	maxRunningPerKey  = 2 // of one application key, so that a slot stays free for others
)

// maxDraftTime is the time after which a draft takes no further script, so that its reservation does not expire.
const maxDraftTime = 20 * time.Millisecond

// scriptQueues groups the scripts of a node by their first key. Those of one queue run in turn on one draft and share a
// log command, so they do not conflict with each other.
type scriptQueues struct {
	slots chan struct{}

	mu    sync.Mutex
	byKey map[session.KeyHash]*appKeyQueues
}

// appKeyQueues are the queues of one application key. A queue exists while its goroutine runs.
type appKeyQueues struct {
	slots   chan struct{}
	waiting map[string][]*scriptJob
}

// scriptJob is a transaction with scripts.
type scriptJob struct {
	ctx      context.Context
	encoder  commandEncoder
	tx       session.Transaction
	draft    scriptRun          // the latest
	outcome  chan fsm.TxOutcome // closed if the job is left to the next call
	progress *bool              // shared by the jobs of a pipeline: one of them has finished
}

// runScripts executes a non-empty prefix of a pipeline whose first transaction has scripts.
func (k *applicationKey) runScripts(
	ctx context.Context, e commandEncoder, pipeline []session.Transaction,
) (outcomes []fsm.TxOutcome) {
	var jobs []*scriptJob
	progress := new(bool)
	for _, t := range pipeline[:min(len(pipeline), maxBatchTransactions)] {
		if !hasScript(t) {
			break
		}
		jobs = append(jobs, &scriptJob{ctx: ctx, encoder: e, tx: t, outcome: make(chan fsm.TxOutcome, 1), progress: progress})
	}
	k.enqueueScripts(queueName(pipeline[0]), jobs)
	for _, job := range jobs {
		if out, ok := <-job.outcome; ok {
			outcomes = append(outcomes, out)
		}
	}
	return outcomes
}

func (k *applicationKey) enqueueScripts(name string, jobs []*scriptJob) {
	all := &k.service.scriptQueues
	all.mu.Lock()
	queues := all.byKey[k.hash]
	if queues == nil {
		queues = &appKeyQueues{slots: make(chan struct{}, maxRunningPerKey), waiting: map[string][]*scriptJob{}}
		all.byKey[k.hash] = queues
	}
	waiting, running := queues.waiting[name]
	if queues.waiting[name] = append(waiting, jobs...); !running {
		go k.drainScriptQueue(queues, name)
	}
	all.mu.Unlock()
}

func queueName(t session.Transaction) string {
	if args := t.Commands[slices.IndexFunc(t.Commands, isScriptCommand)].Args; len(args) > 2 && args[1] != "0" {
		return args[2]
	}
	return ""
}

// drainScriptQueue runs the jobs of a queue until it is empty.
func (k *applicationKey) drainScriptQueue(queues *appKeyQueues, name string) {
	all := &k.service.scriptQueues
	var jobs []*scriptJob
	for ticket := uint64(0); ; {
		all.mu.Lock()
		if jobs, queues.waiting[name] = append(jobs, queues.waiting[name]...), nil; len(jobs) == 0 {
			if delete(queues.waiting, name); len(queues.waiting) == 0 {
				delete(all.byKey, k.hash)
			}
			all.mu.Unlock()
			return
		}
		all.mu.Unlock()
		var outcomes []fsm.TxOutcome
		outcomes, ticket = k.tryScriptJobs(jobs, queues.slots, ticket)
		for i, out := range outcomes {
			if out.Err == nil && !out.Aborted {
				out.Replies = jobs[i].draft.replies
			}
			*jobs[i].progress = true
			jobs[i].outcome <- out
		}
		// A pipeline returns after its first results, which bounds their memory, unless it holds a reservation.
		jobs = slices.DeleteFunc(slices.Delete(jobs, 0, len(outcomes)), func(job *scriptJob) bool {
			leave := *job.progress && (ticket == 0 || len(outcomes) > 0 && outcomes[len(outcomes)-1].Err != nil)
			if leave {
				close(job.outcome)
			}
			return leave
		})
	}
}

// tryScriptJobs drafts and commits the first jobs. It returns the outcomes of those that have finished, which may be
// none.
func (k *applicationKey) tryScriptJobs(
	jobs []*scriptJob, slots chan struct{}, ticket uint64,
) ([]fsm.TxOutcome, uint64) {
	if err := jobs[0].draft.err; err != nil {
		return failedOutcomes(err, 1), ticket
	}
	nowMS, err := k.confirmRead(jobs[0].ctx)
	if err != nil {
		return failedOutcomes(err, 1), ticket
	}
	release, ok := acquireSemaphores(jobs[0].ctx, slots, k.service.scriptQueues.slots)
	defer release()
	if !ok {
		return failedOutcomes(errContended(), 1), ticket
	}
	batch, bytes := draftJobs(k.service.fsm.NewDraft(k.fsmAccess(nowMS)), jobs)
	if len(batch) == 0 {
		return nil, ticket
	}
	if bytes <= 2*maxBatchBytes { // a larger draft keeps its slot, which bounds the memory of drafts
		release()
	}
	var outcomes []fsm.TxOutcome
	if ticket == 0 {
		if outcomes, ok = k.runLocally(batch, nowMS); ok {
			return outcomes, 0
		}
	}
	ctx, cancel := k.service.core.WithTimeout(context.Background()) // shared, so no single client may cancel it
	defer cancel()
	more, ticket := k.submitTransactions(ctx, batch[len(outcomes):], ticket)
	return append(outcomes, more...), ticket
}

// acquireSemaphores takes a slot of each semaphore. The caller calls release in any case, and may do so twice.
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

// draftJobs stops before a job that fails, since its writes are in the draft.
func draftJobs(d *fsm.TxDraft, jobs []*scriptJob) (batch []*fsmpb.Transaction, bytes int) {
	start := time.Now()
	for _, job := range jobs[:min(len(jobs), maxBatchTransactions)] {
		job.draft = scriptRun{commandEncoder: job.encoder, draft: d}
		tx := job.draft.draftTransaction(job.ctx, job.tx)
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
