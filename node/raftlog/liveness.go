package raftlog

import (
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
)

// alive is how many members the leader hears, and how many may still fail, as it last said.
type alive struct {
	clock Clock

	mu        sync.Mutex
	n         int
	tolerated int
	at        time.Duration // by the node's monotonic clock
}

func (a *alive) hear(n, tolerated int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.n, a.tolerated, a.at = n, tolerated, a.clock.Monotonic()
}

// count is 1, for this node, while no leader says otherwise.
func (a *alive) count() int {
	n, _ := a.last()
	return n
}

// failures is how many servers may still fail; 0 while no leader says otherwise.
func (a *alive) failures() int {
	_, tolerated := a.last()
	return tolerated
}

func (a *alive) last() (n, tolerated int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.n == 0 || a.clock.Monotonic()-a.at >= answerWithin {
		return 1, 0
	}
	return a.n, a.tolerated
}

// failuresTolerated is how many servers may still fail while a majority of healthy voters stays.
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
	return spare(voters, healthy)
}

// spare is how many healthy voters there are beyond a majority.
func spare(voters, healthy int) int { return max(0, healthy-(voters/2+1)) }
