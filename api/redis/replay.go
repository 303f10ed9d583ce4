package redis

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// After one LOADING, go-redis and redis-py send the whole pipeline again (findings/pipeline-replay.sh). That reply is
// therefore used only if no other command of the pipeline changes data.

// lateWriteWindow is how long a pipeline may continue after LOADING: the longest pause of pauseIfShed, and as long
// again for a busy client.
const lateWriteWindow = 2 * time.Second

func errLateWrite() error {
	return &session.Error{Code: session.CodeOverloaded, Message: "the command before this one was rejected"}
}

func (s *commandSpec) mayWrite() bool {
	return s.data.Flags&keyspace.Write != 0 || s.name == "exec" || s.name == "eval" || s.name == "evalsha"
}

// temporaryRejectionPrefix returns the start of the reply to a request that has had no effect, and may succeed later.
func (c *conn) temporaryRejectionPrefix() string {
	hasUnknownCommands := c.hasUnparsedInput() || c.pipeline.mayBeSplit()
	mayWriteUnnoticed := hasUnknownCommands && c.keyspace != nil
	if c.pipeline.current.writes > 0 || mayWriteUnnoticed {
		return "REJECTED retry only this command: "
	}
	c.pipeline.current.loadingAt = time.Now()
	return "LOADING Hydrastore is temporarily unavailable: "
}

// isLateWrite reports whether a write may belong to a pipeline whose short first part has already got LOADING. The
// client would send it again, so it must not run. Deletions do, because they may be another request's logout.
func (p *pipeline) isLateWrite(r request) bool {
	mayBeRepeated := p.mayBeSplit() && !p.previous.loadingAt.IsZero() &&
		time.Since(p.previous.loadingAt) < lateWriteWindow
	return mayBeRepeated && r.countsAsWrite && !keyspace.IsDeletion(r.command.name)
}

// removeIfRejected stops counting a request as a write if err shows that it had no effect.
func (p *pipeline) removeIfRejected(r *request, err error) {
	if r.countsAsWrite && isTemporaryRejection(err) {
		r.countsAsWrite = false
		p.current.writes--
	}
}

// removeRejected is removeIfRejected for the requests that have results. It precedes their first reply, so that a
// pipeline which is rejected as a whole can be retried.
func (p *pipeline) removeRejected(pending []pendingReply, results []contract.TransactionResult) {
	for i := 0; len(results) > 0; i++ {
		if pending[i].remote {
			p.removeIfRejected(&pending[i].request, results[0].Err)
			results = results[1:]
		}
	}
}
