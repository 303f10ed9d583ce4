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
	mostAttempts = 3
	firstPause   = 20 * time.Millisecond // before the second attempt; four times as long before each further one
	retryAfter   = time.Second           // what clients are told
)

// attempts says how often Redis is asked.
func attempts() attempt.Attempts {
	return attempt.Attempts{
		Store: "Redis",
		Most:  mostAttempts,
		Pause: func(n int) time.Duration { return firstPause << (2 * (n - 1)) },
	}
}

// write runs a script that answers answerDone or answerChanged, after what before adds to the pipeline. It runs the
// script again when it is unknown whether that has run: scripts recognise what they have done.
func (s *Store) write(
	ctx context.Context,
	program script,
	keys []string,
	before func(goredis.Pipeliner),
	args ...any,
) error {
	if err := s.usable(ctx); err != nil {
		return err
	}
	return attempts().Write(ctx, func() error {
		answer, err := s.run(ctx, program, keys, before, args)
		switch {
		case err != nil:
			return judge(err)
		case answer != answerDone:
			return storelog.ErrChanged
		}
		return nil
	}, nil)
}

// run sends a script by its hash, and whole to a server that does not know it.
func (s *Store) run(
	ctx context.Context,
	program script,
	keys []string,
	before func(goredis.Pipeliner),
	args []any,
) (int64, error) {
	answer, err := s.send(
		ctx,
		before,
		func(pipe goredis.Pipeliner) *goredis.Cmd { return pipe.EvalSha(ctx, program.hash, keys, args...) },
	)
	if goredis.HasErrorPrefix(err, "NOSCRIPT") {
		answer, err = s.send(
			ctx,
			before,
			func(pipe goredis.Pipeliner) *goredis.Cmd { return pipe.Eval(ctx, program.text, keys, args...) },
		)
	}
	return answer, err
}

// send waits for the replicas after all answers: that a record has changed, too, makes its caller look and conclude.
func (s *Store) send(
	ctx context.Context,
	before func(goredis.Pipeliner),
	eval func(goredis.Pipeliner) *goredis.Cmd,
) (int64, error) {
	var cmd *goredis.Cmd
	waited := s.ask(ctx, func(pipe goredis.Pipeliner) {
		before(pipe)
		cmd = eval(pipe)
	})
	if cmd == nil {
		return 0, waited // no server was found
	}
	answer, err := cmd.Int64()
	if err == nil && waited != nil {
		return 0, &waitError{cause: waited, did: answer != answerChanged}
	}
	return answer, err
}

// judge says what an error of Redis, or of the way to it, means.
func judge(err error) *attempt.Fault {
	var dial *dialError
	var reply goredis.Error
	var own *session.Error
	var lag *lagError
	var wait *waitError
	unavailable := &attempt.Fault{
		Code:    session.CodeUnavailable,
		Message: "Redis cannot be reached",
		Cause:   err,
		Again:   true,
	}
	switch {
	case errors.As(err, &own):
		return &attempt.Fault{Code: own.Code, Message: own.Message, Cause: own.Err}
	case errors.As(err, &wait):
		f := judge(wait.cause)
		f.NotDone, f.Unknown = !wait.did, "the change was made in Redis, and its replicas are not known to have it: it "+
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
		return &attempt.Fault{
			Code:    session.CodeOverloaded,
			Message: "all connections to Redis are busy",
			NotDone: true,
			Cause:   err,
		}
	case errors.Is(err, goredis.ErrClosed):
		return &attempt.Fault{Code: session.CodeUnavailable, Message: "the node is stopping", NotDone: true, Cause: err}
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		unavailable.Message, unavailable.Again = "Redis did not answer in time", false
		return unavailable
	case errors.As(err, &reply):
		return judgeReply(reply)
	}
	return unavailable // the connection was lost or stayed silent
}

// judgeReply is about errors that Redis itself gives: their first word is their code. Nothing was done then.
func judgeReply(reply goredis.Error) *attempt.Fault {
	word, _, _ := strings.Cut(strings.TrimPrefix(reply.Error(), "-"), " ")
	f := &attempt.Fault{Code: session.CodeUnavailable, NotDone: true, Cause: reply}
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
		f.Message, f.Again = "Redis does not serve at the moment ("+word+")", true
	case "NOAUTH", "WRONGPASS", "NOPERM":
		f.Message = "Redis refuses this node (" + word + "): its user, password or permissions are not right"
	default:
		f.Code, f.Message = session.CodeInternal, "Redis gave an error that is not expected"
	}
	return f
}
