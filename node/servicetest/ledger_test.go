package servicetest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/session"
)

// outcome is what clients were told of one session.
type outcome struct {
	issued session.Issued
	ending bool // a log-out was asked for
	ended  bool // and acknowledged
}

// ledger logs users in and out, and knows what was acknowledged.
type ledger struct {
	nodes []*node.Node // two, over one store
	stop  func()

	mu       sync.Mutex
	outcomes []*outcome

	logins, logouts, refused atomic.Int64
	unexpected               atomic.Pointer[error] // an error that is neither "not done" nor "unknown"
}

// startLedger begins: every other session is logged out again.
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

// workers at once: enough that calls are under way whenever something happens, and few enough for a busy machine.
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
				if len(open) > lives {
					l.logout(ctx, open[0])
					open = open[1:]
				}
			}
		})
	}
	l.stop = sync.OnceFunc(func() { cancel(); work.Wait() })
	t.Cleanup(l.stop)
}

// lives is how many more of the sessions that are logged out again are made before: what happens comes between their
// log-in and their log-out.
const lives = 3

// callTimeout is longer than a call takes, and shorter than Redis is away.
const callTimeout = 5 * time.Second

// node is the one that a user's calls go to.
func (l *ledger) node(user string) *node.Node { return l.nodes[len(user)%2] }

func (l *ledger) login(ctx context.Context, user string) *outcome {
	call, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	issued, err := l.node(user).Login(call, session.Call{Operator: true}, session.Login{User: user, Vouched: true})
	if err != nil {
		l.refuse(ctx, err)
		return nil
	}
	f := &outcome{issued: issued}
	l.mu.Lock()
	l.outcomes = append(l.outcomes, f)
	l.mu.Unlock()
	l.logins.Add(1)
	return f
}

// logout asks again when nothing is known of a log-out, as clients do.
func (l *ledger) logout(ctx context.Context, f *outcome) {
	f.ending = true
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		_, err := l.node(f.issued.User).Logout(call, session.Call{Key: f.issued.Key})
		cancel()
		if err == nil {
			f.ended = true
			l.logouts.Add(1)
			return
		}
		l.refuse(ctx, err)
	}
}

func (l *ledger) refuse(ctx context.Context, err error) {
	switch session.CodeOf(err) {
	case session.CodeUnavailable, session.CodeOutcomeUnknown, session.CodeOverloaded, session.CodeNoQuorum:
	default:
		l.unexpected.Store(&err)
	}
	l.refused.Add(1)
	select {
	case <-time.After(20 * time.Millisecond):
	case <-ctx.Done():
	}
}

// await waits until so many more were acknowledged, or refused.
func (l *ledger) await(t *testing.T, what string, count *atomic.Int64, more int64) {
	t.Helper()
	from := count.Load()
	testutil.Eventually(t, what, func() bool { return count.Load() >= from+more })
}

// lost counts the acknowledged log-ins and log-outs that are not so. Call it when no call is under way.
func (l *ledger) lost(t *testing.T) (logins, logouts int) {
	t.Helper()
	for _, f := range l.outcomes {
		var answers [2]session.Code
		for i, n := range l.nodes {
			testutil.Eventually(t, "an answer", func() bool { // a replica may be away for a moment again
				_, err := n.Look(t.Context(), session.Call{Key: f.issued.Key})
				answers[i] = session.CodeOf(err)
				return err == nil || answers[i] == session.CodeUnauthenticated
			})
		}
		switch alive := answers[0] == ""; {
		case answers[0] != answers[1]:
			t.Errorf("of one session the servers say %q and %q", answers[0], answers[1])
		case alive && f.ended:
			logouts++
		case !alive && !f.ending:
			logins++
		}
	}
	return logins, logouts
}

// wantOrder wants that nothing unexpected was answered, and all that was acknowledged is so.
func (l *ledger) wantOrder(t *testing.T) {
	t.Helper()
	l.stop()
	if err := l.unexpected.Load(); err != nil {
		t.Errorf("a call was answered with %v", *err)
	}
	if logins, logouts := l.lost(t); logins+logouts > 0 {
		t.Errorf(
			"%d of %d log-ins and %d of %d log-outs that were acknowledged are lost",
			logins,
			l.logins.Load(),
			logouts,
			l.logouts.Load(),
		)
	}
	t.Logf(
		"%d log-ins and %d log-outs were acknowledged, %d calls were not",
		l.logins.Load(),
		l.logouts.Load(),
		l.refused.Load(),
	)
}
