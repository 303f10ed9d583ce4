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

func (a *memberLivenessCounts) update(n, tolerated int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.n = n
	a.tolerated = tolerated
	a.at = a.clock.Monotonic()
}

// aliveCount returns the number of live members, or 1 without a recent report.
func (a *memberLivenessCounts) aliveCount() int {
	n, _ := a.last()
	return n
}

// failuresTolerated returns how many more servers may fail, or 0 without a recent report.
func (a *memberLivenessCounts) failuresTolerated() int {
	_, tolerated := a.last()
	return tolerated
}

func (a *memberLivenessCounts) last() (n, tolerated int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.n == 0 || a.clock.Monotonic()-a.at >= livenessWindow {
		return 1, 0
	}
	return a.n, a.tolerated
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
