// Package load is callers that use sessions as applications do, and what they see of the answers.
//
// It is a closed loop: each caller asks, waits for the answer and asks again. So a slower store is asked less, and the
// latency is that of N requests at once; it is not that of a fixed rate.
package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Store is what callers ask: one node of a cluster, or another product. It is safe for concurrent use.
type Store interface {
	// Create makes a session for a user that the caller answers for.
	Create(ctx context.Context, user, policy string) (session.Key, error)
	// Check asks whether the key is good; the answer counts as a use unless it is local.
	Check(ctx context.Context, key session.Key, consistency session.Consistency) error
	// Logout ends the session.
	Logout(ctx context.Context, key session.Key) error
}

// Load is one kind of work over some stores. Prepare comes before Run; Run may be called again and again.
type Load struct {
	Work        Work
	Stores      []Store             // asked alike
	First       int                 // the first caller asks Stores[First % len(Stores)], the next caller the next one
	Policy      string              // of the sessions
	Consistency session.Consistency // of checks
	Sessions    int                 // that checks choose from
	// Answered counts all answers of Prepare and Run. It may be read meanwhile.
	Answered Counter

	keys []session.Key
}

// Prepare creates the sessions that checks choose from, with that many callers at once. Work without checks needs none.
func (l *Load) Prepare(ctx context.Context, callers int) error {
	if l.Work == Create {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l.keys = make([]session.Key, l.Sessions)
	var wait sync.WaitGroup
	for c := range callers {
		wait.Go(func() {
			for i := c; i < len(l.keys) && ctx.Err() == nil; i += callers {
				key, err := l.Stores[i%len(l.Stores)].Create(ctx, userOf(i), l.Policy)
				if err != nil {
					cancel(fmt.Errorf("make a session to check: %w", err))
					return
				}
				l.keys[i] = key
				l.Answered.add(nil)
			}
		})
	}
	wait.Wait()
	return context.Cause(ctx)
}

// Run lets all callers work for the duration, or until ctx ends.
func (l *Load) Run(ctx context.Context, callers int, duration time.Duration) Result {
	begin := time.Now() // before the deadline is set: Elapsed is never shorter than what was asked for
	running, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	all := make([]*caller, callers)
	var wait sync.WaitGroup
	for i := range all {
		all[i] = newCaller(l, i, callers)
		wait.Go(func() { all[i].work(ctx, running) })
	}
	wait.Wait()
	result := Result{Elapsed: time.Since(begin), Operations: map[string]*Seen{}}
	for _, c := range all {
		result.add(c.seen)
	}
	return result
}

// userOf spreads sessions over users, so that nobody has absurdly many.
func userOf(i int) string { return fmt.Sprintf("bench-%d", i%10_000) }
