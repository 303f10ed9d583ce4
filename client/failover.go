package client

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	initialBackoff = 50 * time.Millisecond
	maxBackoff     = time.Second
)

// doWithFailover sends r until a node gives a final response, and reads that.
func (c *Client) doWithFailover(ctx context.Context, r *request) (response rawResponse, err error) {
	err = c.tryNodes(ctx, r, func(ctx context.Context, node uint32) (failed *attemptError) {
		response, failed = c.sendOnceToNode(ctx, c.nodes[node], r)
		return failed
	})
	if err != nil {
		return rawResponse{}, err
	}
	return response, nil
}

// attemptFunc sends a request to the node with an index of Client.nodes. Its context ends when tryNodes returns.
type attemptFunc func(ctx context.Context, node uint32) *attemptError

// tryNodes attempts r at each node in turn, starting with the preferred one, until one gives a final response. It backs
// off between rounds.
func (c *Client) tryNodes(ctx context.Context, r *request, attempt attemptFunc) error {
	if r.err != nil {
		return r.err
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	var attempts failedAttemptLog
	for round := range c.config.Rounds {
		if round > 0 && !backoff(ctx, round, attempts.last.RetryAfter) {
			break
		}
		attempted := false
		for range c.nodes {
			at := c.preferred.Load()
			if !attempts.hasTimeToRetryNode(ctx, at) {
				c.preferNodeAfter(at)
				continue
			}
			attempted = true
			started := time.Now()
			failed := attempt(ctx, at)
			switch {
			case failed == nil:
				return nil
			case attempts.maybeApplied && r.notFoundOK && failed.Code == session.CodeNotFound:
				return nil // an earlier attempt deleted it
			case ctx.Err() != nil, !failed.notApplied && !(failed.unknown && r.idempotent):
				return attempts.finalError(ctx, r, failed)
			}
			attempts.add(at, failed, time.Since(started))
			c.preferNodeAfter(at)
		}
		if !attempted {
			break
		}
	}
	return attempts.finalError(ctx, r, attempts.last)
}

// preferNodeAfter makes the node after failedNode the first to try, unless a concurrent call has already chosen
// another.
func (c *Client) preferNodeAfter(failedNode uint32) {
	c.preferred.CompareAndSwap(failedNode, (failedNode+1)%uint32(len(c.nodes)))
}

// backoff waits before a new round, at least for minWait. It returns false if the context would end first.
func backoff(ctx context.Context, round int, minWait time.Duration) bool {
	wait := maxBackoff
	const doublings = 10 // reaches maxBackoff without overflowing a Duration
	if round <= doublings {
		wait = min(initialBackoff<<(round-1), maxBackoff)
	}
	wait = max(wait/2+rand.N(wait), minWait) // jitter keeps clients that failed together from retrying together
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < wait {
		return false
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
