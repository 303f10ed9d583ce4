package redis

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// eventHub passes the events of one application to its subscribers and blocked clients at this node.
type eventHub struct {
	broker   *pubsubBroker
	registry *subscriptionRegistry
	waiters  waitQueues
	stop     context.CancelFunc
}

// checkInterval is how often idle subscribers are checked for a revoked key.
const checkInterval = time.Second

func startEventHub(s *Server, app *appState, k session.Keyspace) *eventHub {
	ctx, cancel := context.WithCancel(context.Background())
	h := &eventHub{
		broker: newPubsubBroker(s, app), registry: newSubscriptionRegistry(), waiters: waitQueues{
			queues: map[waitKey][]*popWaiter{},
		},
		stop: cancel,
	}
	stopListening := k.Listen(h.handleEvent)
	s.running.Go(func() {
		h.broker.run(ctx)
		stopListening()
		h.broker.routePending() // releases the memory of the last messages
	})
	s.running.Go(func() { h.runMaintenance(ctx, s.config.RequestTimeout) })
	return h
}

// handleEvent runs with the state machine locked.
func (h *eventHub) handleEvent(e session.KeyspaceEvent) {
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
		h.broker.disconnectAll(closedGap)
		h.waiters.signalAll()
	}
}

func (h *eventHub) runMaintenance(ctx context.Context, timeout time.Duration) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for tick := time.Duration(1); ; tick++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		var authorized session.Keyspace
		for _, s := range h.broker.allSubscribers() {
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
			if !h.registry.renewLease(attempt, authorized.Clone()) {
				h.broker.disconnectAll(closedNoQuorum)
			}
			cancel()
		}
	}
}
