package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/internal/attempt"
	"github.com/hydrastore/hydrastore/session"
)

const (
	maxAttempts    = 3
	initialBackoff = 20 * time.Millisecond // before the second attempt; quadruples each time
	retryAfter     = time.Second           // for the returned errors
)

// retryPolicy returns the retry policy.
func retryPolicy() attempt.RetryPolicy {
	return attempt.RetryPolicy{
		Store:   "Redis",
		Max:     maxAttempts,
		Backoff: func(n int) time.Duration { return initialBackoff << (2 * (n - 1)) },
	}
}

// runWriteScript runs a Lua script that returns replyDone or replyChanged. The function before queues commands to run
// ahead of it. It retries if the outcome is unknown; the scripts recognize their own earlier writes.
func (s *Store) runWriteScript(
	ctx context.Context,
	program luaScript,
	keys []string,
	before func(goredis.Pipeliner),
	args ...any,
) error {
	if err := s.checkUsable(ctx); err != nil {
		return err
	}
	return retryPolicy().Write(ctx, func() error {
		reply, err := s.evalScript(ctx, program, keys, before, args)
		if goredis.HasErrorPrefix(err, "OOM") {
			s.health.freeBytes.Store(0)
		}
		switch {
		case err != nil:
			return classifyError(err)
		case reply != replyDone:
			return storelog.ErrChanged
		}
		return nil
	}, nil)
}

// evalScript sends a script by its hash, falling back to its source after NOSCRIPT.
func (s *Store) evalScript(
	ctx context.Context,
	program luaScript,
	keys []string,
	before func(goredis.Pipeliner),
	args []any,
) (int64, error) {
	reply, err := s.sendAndWaitForReplicas(
		ctx,
		before,
		func(pipe goredis.Pipeliner) *goredis.Cmd { return pipe.EvalSha(ctx, program.hash, keys, args...) },
	)
	if goredis.HasErrorPrefix(err, "NOSCRIPT") {
		reply, err = s.sendAndWaitForReplicas(
			ctx,
			before,
			func(pipe goredis.Pipeliner) *goredis.Cmd { return pipe.Eval(ctx, program.text, keys, args...) },
		)
	}
	return reply, err
}

// sendAndWaitForReplicas runs a write script and then waits for the Redis replicas. It waits even if the script changed
// nothing, because the caller also acts on replyChanged.
func (s *Store) sendAndWaitForReplicas(
	ctx context.Context,
	before func(goredis.Pipeliner),
	eval func(goredis.Pipeliner) *goredis.Cmd,
) (int64, error) {
	var cmd *goredis.Cmd
	waited := s.runPipeline(ctx, func(pipe goredis.Pipeliner) {
		before(pipe)
		cmd = eval(pipe)
	})
	if cmd == nil {
		return 0, waited // no server was found
	}
	reply, err := cmd.Int64()
	if err == nil && waited != nil {
		return 0, &replicationWaitError{cause: waited, changed: reply != replyChanged}
	}
	return reply, err
}

// classifyError converts a Redis or network error to an attempt.StoreError.
func classifyError(err error) *attempt.StoreError {
	var dial *dialError
	var reply goredis.Error
	var coded *session.Error
	var lag *replicaLagError
	var wait *replicationWaitError
	unavailable := &attempt.StoreError{
		Code:      session.CodeUnavailable,
		Message:   "Redis cannot be reached",
		Cause:     err,
		Retryable: true,
	}
	switch {
	case errors.As(err, &coded):
		return &attempt.StoreError{Code: coded.Code, Message: coded.Message, Cause: coded.Err}
	case errors.As(err, &wait):
		f := classifyError(wait.cause)
		f.NotDone, f.Unknown = !wait.changed, "the change was made in Redis, but its replicas are not known to have it: it "+
			"may be undone"
		return f
	case errors.As(err, &lag):
		unavailable.Message = fmt.Sprintf(
			"only %d of the %d replicas that storage.wait_replicas asks for have what is in Redis: "+
				"the others are not connected, or do not keep up",
			lag.have,
			lag.want,
		)
		return unavailable
	case errors.As(err, &dial):
		unavailable.NotDone = true
		return unavailable
	case errors.Is(err, goredis.ErrPoolTimeout), errors.Is(err, goredis.ErrPoolExhausted):
		return &attempt.StoreError{
			Code:    session.CodeOverloaded,
			Message: "all connections to Redis are busy",
			NotDone: true,
			Cause:   err,
		}
	case errors.Is(err, goredis.ErrClosed):
		return &attempt.StoreError{Code: session.CodeUnavailable, Message: "the node is stopping", NotDone: true, Cause: err}
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		unavailable.Message, unavailable.Retryable = "Redis did not respond in time", false
		return unavailable
	case errors.As(err, &reply):
		return classifyReply(reply)
	}
	return unavailable // the connection was lost or timed out
}

// classifyReply classifies an error reply by its first word. Such a command had no effect.
func classifyReply(reply goredis.Error) *attempt.StoreError {
	word, _, _ := strings.Cut(strings.TrimPrefix(reply.Error(), "-"), " ")
	f := &attempt.StoreError{Code: session.CodeUnavailable, NotDone: true, Cause: reply}
	switch word {
	case "OOM":
		f.Code, f.Message = session.CodeOverloaded, "Redis is out of memory"
	case "LOADING",
		"READONLY",
		"MASTERDOWN",
		"CLUSTERDOWN",
		"TRYAGAIN",
		"NOREPLICAS",
		"MISCONF",
		"BUSY",
		"MOVED",
		"ASK",
		"UNBLOCKED":
		f.Message, f.Retryable = "Redis is temporarily unavailable ("+word+")", true
	case "NOAUTH", "WRONGPASS", "NOPERM":
		f.Message = "Redis rejects this node (" + word + "): check its user, password and permissions"
	default:
		f.Code, f.Message = session.CodeInternal, "Redis returned an unexpected error"
	}
	return f
}
