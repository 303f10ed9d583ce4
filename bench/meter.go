package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/load"
)

// stats are the results of one turn of a target, or the average of several.
type stats struct {
	Rate float64 `json:"rate_per_s"`
	P50  float64 `json:"p50_ms"`
	P99  float64 `json:"p99_ms"`
	CPU  float64 `json:"cpu_us"` // user and system time of all servers, per operation
}

// percentiles sorts the latencies and returns two percentiles in milliseconds.
func percentiles(took []time.Duration) (p50, p99 float64) {
	slices.Sort(took)
	return took[len(took)/2].Seconds() * 1e3, took[len(took)*99/100].Seconds() * 1e3
}

// driver runs one workload against a target.
type driver interface {
	// CreateSessions creates the sessions with the given concurrency.
	CreateSessions(ctx context.Context, concurrency int) error
	// run runs the clients for one turn, and returns their stats (without CPU time) and the operation count. All requests
	// have completed when it returns. first is the index of the server that a single client uses.
	run(ctx context.Context, clients, first int, turn time.Duration) (seen stats, count int, err error)
}

// measure drives a target for one turn. The CPU time covers all of the turn's requests.
func measure(ctx context.Context, p *target, c driver, clients, first int, turn time.Duration) (stats, error) {
	before, err := p.cpu()
	if err != nil {
		return stats{}, err
	}
	seen, count, err := c.run(ctx, clients, first, turn)
	if err != nil {
		return stats{}, err
	}
	after, err := p.cpu()
	seen.CPU = (after - before).Seconds() * 1e6 / float64(count)
	return seen, err
}

// sessionLoad is a driver over load.Store.
type sessionLoad struct {
	*load.Generator
	peer string
}

// run implements driver.
func (l sessionLoad) run(ctx context.Context, clients, first int, turn time.Duration) (stats, int, error) {
	l.First = first
	result := l.Run(ctx, clients, turn)
	seen := result.Total()
	if ctx.Err() != nil {
		return stats{}, 0, ctx.Err()
	}
	if seen.Failures() > 0 || seen.Successes() == 0 {
		return stats{}, 0, fmt.Errorf("%s failed %d times: %w", l.peer, seen.Failures(), seen.LastError)
	}
	return stats{
		Rate: float64(seen.Successes()) / result.Elapsed.Seconds(),
		P50:  seen.Quantile(0.50).Seconds() * 1e3,
		P99:  seen.Quantile(0.99).Seconds() * 1e3,
	}, int(seen.Successes()), nil
}
