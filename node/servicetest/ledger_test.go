//go:build integration

package servicetest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/session"
)

// outcome is what clients know about one session.
type outcome struct {
	issued      session.IssuedSession
	logoutSent  bool
	logoutAcked bool
}

// ledger logs users in and out and records what was acknowledged.
type ledger struct {
	nodes []*node.Node // two, over one store
	stop  func()

	mu       sync.Mutex
	outcomes []*outcome

	logins, logouts, rejected atomic.Int64
	unexpected                atomic.Pointer[error] // an error that is neither "not done" nor "unknown"
}

// startLedger starts the workload. Every second session is logged out again.
func startLedger(t *testing.T, c redis.Config) *ledger {
	t.Helper()
	c.HealthInterval = 20 * time.Millisecond
	l := &ledger{}
	for range 2 {
		l.nodes = append(l.nodes, startNode(t, node.SystemClock(), func(n *node.Config) {
			n.Store, n.RequestTimeout = openRedis(t, c), callTimeout
		}))
	}
	ready(t, nil, l.nodes...)
	l.start(t)
	return l
}

// workers is enough to have calls in flight at every fault, and few enough for a busy machine.
const workers = 4

func (l *ledger) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	for worker := range workers {
		work.Go(func() {
			var open []*outcome
			for n := 0; ctx.Err() == nil; n++ {
				if f := l.login(ctx, fmt.Sprintf("user-%d-%d", worker, n%50)); f != nil && n%2 == 0 {
					open = append(open, f)
				}
				if len(open) > logoutLag {
					l.logout(ctx, open[0])
					open = open[1:]
				}
			}
		})
	}
	l.stop = sync.OnceFunc(func() { cancel(); work.Wait() })
	t.Cleanup(l.stop)
}

// logoutLag is how many more such sessions are created before one is logged out, so that faults fall between its login
// and logout.
const logoutLag = 3

// callTimeout is longer than a call and shorter than a Redis outage.
const callTimeout = 5 * time.Second

// node returns the node that serves a user's calls.
func (l *ledger) node(user string) *node.Node { return l.nodes[len(user)%2] }

func (l *ledger) login(ctx context.Context, user string) *outcome {
	call, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	issued, err := l.node(user).Login(call, contract.Call{Operator: true}, session.Login{User: user, Trusted: true})
	if err != nil {
		l.recordFailure(ctx, err)
		return nil
	}
	f := &outcome{issued: issued}
	l.mu.Lock()
	l.outcomes = append(l.outcomes, f)
	l.mu.Unlock()
	l.logins.Add(1)
	return f
}

// logout retries after an unknown outcome, as clients do.
func (l *ledger) logout(ctx context.Context, f *outcome) {
	f.logoutSent = true
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		_, err := l.node(f.issued.User).Logout(call, contract.Call{Key: f.issued.Key})
		cancel()
		if err == nil {
			f.logoutAcked = true
			l.logouts.Add(1)
			return
		}
		l.recordFailure(ctx, err)
	}
}

func (l *ledger) recordFailure(ctx context.Context, err error) {
	switch session.CodeOf(err) {
	case session.CodeUnavailable, session.CodeOutcomeUnknown, session.CodeOverloaded, session.CodeNoQuorum:
	default:
		l.unexpected.Store(&err)
	}
	l.rejected.Add(1)
	select {
	case <-time.After(20 * time.Millisecond):
	case <-ctx.Done():
	}
}

// await waits until count has grown by more.
func (l *ledger) await(t *testing.T, what string, count *atomic.Int64, more int64) {
	t.Helper()
	from := count.Load()
	testutil.Eventually(t, what, func() bool { return count.Load() >= from+more })
}

// lost counts the acknowledged logins and logouts that were undone. No call may be in flight.
func (l *ledger) lost(t *testing.T) (logins, logouts int) {
	t.Helper()
	for _, f := range l.outcomes {
		var responses [2]session.Code
		for i, n := range l.nodes {
			testutil.Eventually(t, "a response", func() bool { // a replica may be briefly unavailable again
				_, err := n.Peek(t.Context(), contract.Call{Key: f.issued.Key})
				responses[i] = session.CodeOf(err)
				return err == nil || responses[i] == session.CodeUnauthenticated
			})
		}
		switch alive := responses[0] == ""; {
		case responses[0] != responses[1]:
			t.Errorf("for one session the servers return %q and %q", responses[0], responses[1])
		case alive && f.logoutAcked:
			logouts++
		case !alive && !f.logoutSent:
			logins++
		}
	}
	return logins, logouts
}

// wantConsistent checks that there was no unexpected error and that nothing acknowledged is lost.
func (l *ledger) wantConsistent(t *testing.T) {
	t.Helper()
	l.stop()
	if err := l.unexpected.Load(); err != nil {
		t.Errorf("a call failed with %v", *err)
	}
	if logins, logouts := l.lost(t); logins+logouts > 0 {
		t.Errorf(
			"%d of %d acknowledged logins and %d of %d acknowledged logouts are lost",
			logins,
			l.logins.Load(),
			logouts,
			l.logouts.Load(),
		)
	}
	t.Logf(
		"%d logins and %d logouts were acknowledged, %d calls were not",
		l.logins.Load(),
		l.logouts.Load(),
		l.rejected.Load(),
	)
}
