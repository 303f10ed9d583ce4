package redis

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// hub passes the events of one application to its subscribers and blocked clients at this node.
type hub struct {
	broker   *broker
	registry *registry
	waiters  waitQueues
	stop     context.CancelFunc
}

// checkInterval is how often idle subscribers are checked for a revoked key.
const checkInterval = time.Second

func startHub(s *Server, app *application, k session.Keyspace) *hub {
	ctx, cancel := context.WithCancel(context.Background())
	h := &hub{
		broker: newBroker(s, app), registry: newRegistry(), waiters: waitQueues{queues: map[waitKey][]*waiter{}},
		stop: cancel,
	}
	stopListening := k.Listen(h.receive)
	s.running.Go(func() {
		h.broker.run(ctx)
		stopListening()
		h.broker.route() // releases the memory of the last messages
	})
	s.running.Go(func() { h.maintain(ctx, s.config.RequestTimeout) })
	return h
}

// receive runs with the state machine locked.
func (h *hub) receive(e session.KeyspaceEvent) {
	switch e.Kind {
	case session.KeyspaceMessage:
		h.broker.publish(e.Channel, e.Message)
	case session.KeyspaceReady:
		if e.AnyKey {
			h.waiters.signalAll()
		} else {
			h.waiters.signalKey(e.DB, e.Key)
		}
	case session.KeyspaceGap:
		h.broker.lose(closedGap)
		h.waiters.signalAll()
	}
}

func (h *hub) maintain(ctx context.Context, timeout time.Duration) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for tick := time.Duration(1); ; tick++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		var authorized session.Keyspace
		for _, s := range h.broker.all() {
			if s.keyspace.Authorized() {
				authorized = s.keyspace
			} else {
				s.disconnect(closedRevoked)
			}
		}
		if tick%(renewInterval/checkInterval) == 0 {
			h.waiters.signalAll() // a retry detects a revoked key or a lost quorum
		}
		if authorized != nil {
			attempt, cancel := context.WithTimeout(ctx, timeout)
			if !h.registry.renew(attempt, authorized.Clone()) {
				h.broker.lose(closedNoQuorum)
			}
			cancel()
		}
	}
}
