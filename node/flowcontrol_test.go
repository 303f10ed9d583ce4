package node_test

import (
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

func TestFlowControl_ExpensiveWritesWaitForFollowersApply(t *testing.T) {
	t.Parallel()
	var applying [3]sync.Mutex
	c := startCluster(t, 3, func(i int, config *node.Config) {
		config.RequestTimeout = 10 * waitTimeout // so that no hold reaches its limit
		config.Cluster.Faults.Apply = func() {
			applying[i].Lock()
			defer applying[i].Unlock()
		}
	})
	connect, lead := c.application(t), c.leader()
	other := connect(lead)
	expensiveWrite := func() error {
		_, err := c.nodes[lead].Login(
			batching.WithWork(t.Context(), time.Minute), operator, session.Login{User: "ada", Trusted: true})
		return err
	}

	applying[(lead+1)%3].Lock()
	resumeFollower := sync.OnceFunc(applying[(lead+1)%3].Unlock)
	defer resumeFollower()
	if err := expensiveWrite(); err != nil {
		t.Fatal(err)
	}
	second := make(chan error, 1)
	go func() { second <- expensiveWrite() }()
	// This outlasts the gap that follows every long entry.
	for started := time.Now(); time.Since(started) < 500*time.Millisecond; {
		execOnSession(t, other, "incr n")
	}
	if len(second) > 0 {
		t.Fatalf("the second write finished before the follower applied the first: %v", <-second)
	}

	resumeFollower()
	select {
	case err := <-second:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(waitTimeout):
		t.Error("the second write still waits, although the follower applies again")
	}
}
