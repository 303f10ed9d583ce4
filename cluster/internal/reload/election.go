package reload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"
)

// timeoutPadding is the amount by which CheckLeaderContact extends the heartbeat timeout before it shortens it again.
const timeoutPadding = time.Nanosecond

// CheckLeaderContact makes a follower start an election now, unless it has heard from a leader within the heartbeat
// timeout. The election is a normal one, with pre-vote. Raft makes this check whenever the timeout is shortened, by
// any amount.
func (r *Reloader) CheckLeaderContact() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	settings := r.raft.ReloadableConfig()
	for _, timeout := range []time.Duration{r.timeout + timeoutPadding, r.timeout} {
		settings.HeartbeatTimeout = timeout
		if err := r.raft.ReloadConfig(settings); err != nil {
			return fmt.Errorf("set the heartbeat timeout: %w", err)
		}
	}
	return nil
}

// RunElectionTimer makes a follower start an election when its leader has been silent for a random 1 to 1.5 heartbeat
// timeouts. It returns nil when ctx is canceled.
//
// hashicorp/raft v1.7.3 checks the last contact only every 1 to 2 timeouts (runFollower), so a follower can need 3 to
// notice. Until then, it also refuses its pre-vote to the others.
func (r *Reloader) RunElectionTimer(ctx context.Context) error {
	for {
		if !r.awaitSilence(ctx, r.timeout+rand.N(r.timeout/2)) {
			return nil
		}
		if r.followsLeader() { // a node that has just started waits for Raft's own check
			if err := r.CheckLeaderContact(); err != nil {
				return err
			}
		}
		if !sleep(ctx, r.timeout) {
			return nil
		}
	}
}

func (r *Reloader) followsLeader() bool {
	leader, _ := r.raft.LeaderWithID()
	return leader != "" && r.raft.State() == raft.Follower
}

// awaitSilence waits until no leader has contacted this node for the given time. It returns false if ctx is canceled.
func (r *Reloader) awaitSilence(ctx context.Context, silence time.Duration) bool {
	for {
		remaining := time.Until(r.raft.LastContact().Add(silence))
		if remaining <= 0 {
			return true
		}
		if !sleep(ctx, remaining) {
			return false
		}
	}
}

// sleep returns false if ctx is canceled before d has passed.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
