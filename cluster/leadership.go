package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
)

// leadershipState holds the latest leadership from the log and wakes waiters on changes. Cluster.Leadership checks
// whether it is still valid.
type leadershipState struct {
	mu      sync.Mutex
	current Leadership
	changed chan struct{}
}

func newLeadershipState() *leadershipState {
	return &leadershipState{changed: make(chan struct{})}
}

// get returns the leadership and a channel that closes at the next change.
func (s *leadershipState) get() (Leadership, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current, s.changed
}

// set records a leadership and wakes the waiters.
func (s *leadershipState) set(l Leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = l
	close(s.changed)
	s.changed = make(chan struct{})
}

// notify wakes the waiters after this node's Raft role has changed.
func (s *leadershipState) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
}

// onLeaderEstablished is called on the apply goroutine when the entry that announces a new leader is applied.
func (c *Cluster) onLeaderEstablished(l Leadership) { c.leadership.set(l) }

// watchLeadership starts and stops the leader's tasks as leadership changes.
func (c *Cluster) watchLeadership(ctx context.Context) {
	var (
		seen uint64
		stop = func() {}
	)
	defer func() { stop() }()
	for {
		select {
		case <-c.notifications.Changed():
		case <-ctx.Done():
			return
		}
		leading, count := c.notifications.IsLeader()
		if count == seen {
			continue
		}
		seen = count
		stop()
		stop = func() {}
		c.leadership.notify()
		if leading {
			stop = c.startLeaderTasks(ctx)
		}
	}
}

// startLeaderTasks starts the leader's tasks and returns a function that stops them and waits for them to exit.
func (c *Cluster) startLeaderTasks(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if !c.establishLeadership(ctx) {
			return
		}
		c.autopilot.run(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}

// establishLeadership proposes the entry that announces this node as the new leader, and retries until it is applied.
// It returns false if ctx is canceled first.
func (c *Cluster) establishLeadership(ctx context.Context) bool {
	entry := &clusterpb.Internal{
		Entry: &clusterpb.Internal_Established{Established: &clusterpb.Established{NodeId: c.NodeID()}},
	}
	for {
		err := c.proposeInternalEntry(ctx, entry)
		if err == nil {
			epoch, ok := c.LeaderEpoch()
			c.log.Info("this node leads", "epoch", epoch, "still", ok)
			return true
		}
		select {
		case <-time.After(establishRetry):
		case <-ctx.Done():
			return false
		}
	}
}
