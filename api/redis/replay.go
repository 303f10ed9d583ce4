package redis

import (
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// After one LOADING, go-redis and redis-py send the whole pipeline again (findings/pipeline-replay.sh). That reply is
// therefore used only if no other command of the pipeline changes data. The protocol does not mark the end of a
// pipeline, so it is assumed where the input runs out after a complete command.

// pipelineWrites counts the writes of the current pipeline that have taken effect, or still may.
type pipelineWrites struct{ count int }

// add counts a valid request outside MULTI, if it may write.
func (w *pipelineWrites) add(r *request) {
	switch r.command.name {
	case "exec", "eval", "evalsha":
		r.countsAsWrite = true
	default:
		r.countsAsWrite = r.command.data.Flags&keyspace.Write != 0
	}
	if r.countsAsWrite {
		w.count++
	}
}

// removeIfRejected stops counting a request if err shows that it had no effect.
func (w *pipelineWrites) removeIfRejected(r *request, err error) {
	if r.countsAsWrite && isTemporaryRejection(err) {
		r.countsAsWrite = false
		w.count--
	}
}

// removeRejected is removeIfRejected for the requests that have results. It precedes their first reply, so that a
// pipeline which is rejected as a whole can be retried.
func (w *pipelineWrites) removeRejected(pending []pendingReply, results []contract.TransactionResult) {
	for i := 0; len(results) > 0; i++ {
		if pending[i].remote {
			w.removeIfRejected(&pending[i].request, results[0].Err)
			results = results[1:]
		}
	}
}

// mayReplayPipeline reports whether the client can send the current pipeline again without repeating a write.
func (c *conn) mayReplayPipeline() bool {
	mayWriteLater := c.mayPipelineContinue() && c.keyspace != nil
	return c.writes.count == 0 && !mayWriteLater
}

// mayPipelineContinue reports whether input is not parsed yet, or may not have fitted into the last read.
func (c *conn) mayPipelineContinue() bool {
	return c.in.InCommand || c.in.In.Buffered() > 0 || c.transport.ahead.Len() > 0 || c.transport.streaming
}

// endPipelineIfComplete is called once all complete commands have their replies.
func (c *conn) endPipelineIfComplete() {
	if !c.mayPipelineContinue() {
		c.writes = pipelineWrites{}
		c.failedSwitch = false
	}
}
