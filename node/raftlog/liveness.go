package raftlog

import (
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
)

// memberLivenessCounts holds the leader's last report of how many members are alive and how many more may fail.
type memberLivenessCounts struct {
	clock Clock

	mu        sync.Mutex
	n         int
	tolerated int
	at        time.Duration // by the node's monotonic clock
}

func (c *memberLivenessCounts) update(n, tolerated int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n = n
	c.tolerated = tolerated
	c.at = c.clock.Monotonic()
}

// aliveCount returns the number of live members, or 1 without a recent report.
func (c *memberLivenessCounts) aliveCount() int {
	n, _ := c.last()
	return n
}

// failuresTolerated returns how many more servers may fail, or 0 without a recent report.
func (c *memberLivenessCounts) failuresTolerated() int {
	_, tolerated := c.last()
	return tolerated
}

func (c *memberLivenessCounts) last() (n, tolerated int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n == 0 || c.clock.Monotonic()-c.at >= livenessWindow {
		return 1, 0
	}
	return c.n, c.tolerated
}

// failuresTolerated returns how many more servers may fail while a majority of voters stays healthy.
func failuresTolerated(members []cluster.Member) int {
	voters, healthy := 0, 0
	for _, m := range members {
		if m.Suffrage == cluster.Voter {
			voters++
			if m.Healthy {
				healthy++
			}
		}
	}
	return healthyVotersBeyondQuorum(voters, healthy)
}

// healthyVotersBeyondQuorum returns the number of healthy voters beyond a majority.
func healthyVotersBeyondQuorum(voters, healthy int) int { return max(0, healthy-(voters/2+1)) }
