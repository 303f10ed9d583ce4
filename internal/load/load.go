// Package load generates application-like session traffic and measures the responses.
//
// It is a closed loop: each caller sends a request, waits for the response, and sends the next. A slower store thus
// gets fewer requests, and the latency is that of N concurrent requests, not that of a fixed rate.
package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Store is the system under load: one node of a cluster, or another product. It is safe for concurrent use.
type Store interface {
	// Create creates a session for user by trusted login.
	Create(ctx context.Context, user, policy string) (session.Key, error)
	// Check validates key. Unless consistency is local, it also touches the session.
	Check(ctx context.Context, key session.Key, consistency contract.Consistency) error
	// Logout ends the session.
	Logout(ctx context.Context, key session.Key) error
}

// Generator is a workload on a set of stores. Call CreateSessions first. Run may be called repeatedly.
type Generator struct {
	Workload    Workload
	Stores      []Store              // loaded evenly
	First       int                  // caller i uses Stores[(First+i) % len(Stores)]
	Policy      string               // of the sessions
	Consistency contract.Consistency // of checks
	Sessions    int                  // number that checks choose from
	// Responses counts all responses during CreateSessions and Run. It may be read concurrently.
	Responses ResponseCounter

	keys []session.Key
}

// CreateSessions creates the sessions that checks choose from, using the given number of concurrent callers. A workload
// without checks needs none.
func (g *Generator) CreateSessions(ctx context.Context, workerCount int) error {
	if g.Workload == Create {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	g.keys = make([]session.Key, g.Sessions)
	var wait sync.WaitGroup
	for c := range workerCount {
		wait.Go(func() {
			for i := c; i < len(g.keys) && ctx.Err() == nil; i += workerCount {
				key, err := g.Stores[i%len(g.Stores)].Create(ctx, userForSession(i), g.Policy)
				if err != nil {
					cancel(fmt.Errorf("create a session to check: %w", err))
					return
				}
				g.keys[i] = key
				g.Responses.add(nil)
			}
		})
	}
	wait.Wait()
	return context.Cause(ctx)
}

// Run runs the callers for duration, or until ctx is done.
func (g *Generator) Run(ctx context.Context, workerCount int, duration time.Duration) Result {
	begin := time.Now() // before the deadline is set, so that Elapsed is at least duration
	running, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	all := make([]*worker, workerCount)
	var wait sync.WaitGroup
	for i := range all {
		all[i] = newWorker(g, i, workerCount)
		wait.Go(func() { all[i].run(ctx, running) })
	}
	wait.Wait()
	result := Result{Elapsed: time.Since(begin), Operations: map[string]*OpStats{}}
	for _, c := range all {
		result.add(c.stats)
	}
	return result
}

// userForSession spreads sessions over users, so that no user has too many.
func userForSession(i int) string { return fmt.Sprintf("bench-%d", i%10_000) }
