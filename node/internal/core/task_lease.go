package core

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// taskLeaseTime is how long the other nodes wait for a holder that has crashed.
	taskLeaseTime = time.Minute
	// minYieldTime lets the other nodes poll twice. A node yields for up to twice as long, at random, so that each gets
	// the lease in time if all have failed.
	minYieldTime = 2 * time.Second
)

// Membership names this node and the nodes of its cluster.
type Membership interface {
	NodeID() string
	// Members includes this node. It must not block.
	Members() []session.Member
}

// TaskLease assigns work on an external system, such as a directory, to one node. A failure of that work may be the
// node's own, for example a missing route or an outdated secret. So after one, the node yields the lease to any other
// node. Its methods are safe for concurrent use.
type TaskLease struct {
	core    *Core
	name    string
	cluster Membership

	mu           sync.Mutex
	hasFailed    bool  // since this node last acquired or renewed the lease
	freeSinceMS  int64 // the expiry of the lease to which yieldUntilMS belongs
	yieldUntilMS int64
}

// NewTaskLease returns the lease with a name of at most 64 bytes.
func (c *Core) NewTaskLease(name string, cluster Membership) *TaskLease {
	return &TaskLease{core: c, name: name, cluster: cluster}
}

// Hold reports whether this node may start work, and acquires, renews or releases the lease as needed. Every node must
// call it at least once a second while work is due. Errors: those of Submit.
func (l *TaskLease) Hold(ctx context.Context) (held bool, err error) {
	if err := l.core.CheckNotMigrating(); err != nil {
		return false, err
	}
	lease := l.core.fsm.Lease(l.name)
	self := l.cluster.NodeID()
	left := time.Duration(max(0, lease.ExpiryMS-l.core.NowMS())) * time.Millisecond
	switch {
	case left > 0 && lease.Node != self:
		return false, nil
	case left > taskLeaseTime/2:
		return true, nil
	case left > 0 && l.mustYield():
		_, _, err = l.core.AcquireLease(ctx, self, l.name, 0, nil)
		return false, err
	case l.mustYield() && !l.hasYieldedInVain(lease):
		return false, nil
	}
	held, _, err = l.core.AcquireLease(ctx, self, l.name, taskLeaseTime, nil)
	if held {
		l.setFailed(false)
	}
	return held, err
}

// RecordFailure makes this node release the lease instead of renewing it. It then acquires the lease only if no other
// node does.
func (l *TaskLease) RecordFailure() { l.setFailed(true) }

func (l *TaskLease) setFailed(failed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasFailed = failed
}

func (l *TaskLease) mustYield() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hasFailed && len(l.cluster.Members()) > 1
}

// hasYieldedInVain reports whether the other nodes have had their time to acquire an expired lease. That time begins
// with the first call for the lease, because no node acquires it before work is due.
func (l *TaskLease) hasYieldedInVain(expired fsm.Lease) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	nowMS := l.core.NowMS()
	if l.freeSinceMS != expired.ExpiryMS {
		l.freeSinceMS = expired.ExpiryMS
		l.yieldUntilMS = nowMS + (minYieldTime + rand.N(minYieldTime)).Milliseconds()
	}
	return nowMS >= l.yieldUntilMS
}
