package node_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// A session is created and acknowledged while a slow leader has not applied it yet. When it expires, the leader knows
// neither the session nor its deadline, but no read may return it.
func TestCheck_LaggingLeaderRejectsExpiredSession(t *testing.T) {
	t.Parallel()
	var late [3]atomic.Pointer[chan struct{}]
	c := startCluster(t, 3, func(i int, config *node.Config) {
		config.Cluster.Faults.Apply = func() {
			if inTime := late[i].Load(); inTime != nil {
				<-*inTime
			}
		}
	})
	lead := c.leader()
	at := (lead + 1) % 3
	inTime := make(chan struct{})
	late[lead].Store(&inTime)
	// There is no other session whose deadline the leader would know.
	issued, err := c.nodes[at].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	c.advance(time.Hour)
	response := make(chan error, 1)
	go func() {
		_, err := c.nodes[at].Peek(t.Context(), with(issued.Key))
		response <- err
	}()
	time.AfterFunc(200*time.Millisecond, func() { close(inTime) }) // long enough for a premature read
	if err := <-response; session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("half an hour idle, an hour passed: %v, want unauthenticated", err)
	}
}
