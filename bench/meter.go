package main

import (
	"context"
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/internal/load"
)

// figures are what one turn of a peer showed, or what is typical of several.
type figures struct {
	Rate float64 `json:"rate_per_s"`
	P50  float64 `json:"p50_ms"`
	P99  float64 `json:"p99_ms"`
	CPU  float64 `json:"cpu_us"` // of all servers, user and system, for each operation
}

// caller asks a peer for one kind of work.
type caller interface {
	// Prepare makes the sessions, with that many requests at once.
	Prepare(ctx context.Context, atOnce int) error
	// run lets so many clients work for one turn, and returns what they saw, without the CPU time, and how many operations
	// that were. All requests of the turn are answered when it returns. A single client asks the server first.
	run(ctx context.Context, clients, first int, turn time.Duration) (seen figures, count int, err error)
}

// measure drives a peer for one turn. All the work of the turn is in its CPU time.
func measure(ctx context.Context, p *peer, c caller, clients, first int, turn time.Duration) (figures, error) {
	before, err := p.cpu()
	if err != nil {
		return figures{}, err
	}
	seen, count, err := c.run(ctx, clients, first, turn)
	if err != nil {
		return figures{}, err
	}
	after, err := p.cpu()
	seen.CPU = (after - before).Seconds() * 1e6 / float64(count)
	return seen, err
}

// sessionLoad asks through a client's load.Store.
type sessionLoad struct {
	*load.Load
	peer string
}

// run implements caller.
func (l sessionLoad) run(ctx context.Context, clients, first int, turn time.Duration) (figures, int, error) {
	l.First = first
	result := l.Run(ctx, clients, turn)
	seen := result.All()
	if ctx.Err() != nil {
		return figures{}, 0, ctx.Err()
	}
	if seen.Failed() > 0 || seen.Count() == 0 {
		return figures{}, 0, fmt.Errorf("%s failed %d times: %w", l.peer, seen.Failed(), seen.LastError)
	}
	return figures{
		Rate: float64(seen.Count()) / result.Elapsed.Seconds(),
		P50:  seen.Quantile(0.50).Seconds() * 1e3,
		P99:  seen.Quantile(0.99).Seconds() * 1e3,
	}, int(seen.Count()), nil
}
