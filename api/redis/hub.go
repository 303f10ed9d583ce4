package redis

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// keyspaceEventHub passes the events of one application to its subscribers and blocked clients at this node.
type keyspaceEventHub struct {
	broker   *pubsubBroker
	registry *subscriptionRegistry
	waiters  popWaiterQueues
	readers  streamReaders
	stop     context.CancelFunc
}

// checkInterval is how often the node checks whether the application key of an idle subscriber has been revoked.
const checkInterval = time.Second

func startKeyspaceEventHub(s *Server, app *sharedApplicationState, k contract.Keyspace) *keyspaceEventHub {
	ctx, cancel := context.WithCancel(context.Background())
	h := &keyspaceEventHub{
		broker: newPubsubBroker(s, app), registry: newSubscriptionRegistry(s.config.SubscriptionLease),
		stop: cancel,
	}
	stopListening := k.Listen(h.handleEvent)
	s.running.Go(func() {
		h.broker.run(ctx)
		stopListening()
		h.broker.fanOutPendingMessages() // releases the memory of the last messages
	})
	s.running.Go(func() { h.runPeriodicMaintenance(ctx, s.config.RequestTimeout) })
	return h
}

// handleEvent runs with the state machine locked.
func (h *keyspaceEventHub) handleEvent(e contract.KeyspaceEvent) {
	switch e.Kind {
	case contract.KeyspaceMessage:
		h.broker.publish(e.Channel, e.Message)
	case contract.KeyspaceReady:
		h.wakeKey(e.DB, e.Key)
	case contract.KeyspaceGap:
		h.broker.disconnectAll(closedGap)
		h.wakeAllKeys()
	}
}

func (h *keyspaceEventHub) wakeKey(db int, name string) {
	h.waiters.wakeFirstWaiterOfKey(db, name)
	h.readers.wakeReadersOfKey(blockingKey{db, name, keyspace.TypeStream})
}

func (h *keyspaceEventHub) wakeAllKeys() {
	h.waiters.wakeFirstWaiterOfAllKeys()
	h.readers.all.wake()
}

func (h *keyspaceEventHub) runPeriodicMaintenance(ctx context.Context, timeout time.Duration) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for tick := time.Duration(1); ; tick++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		var authorized contract.Keyspace
		for _, s := range h.broker.allSubscribers() {
			if s.keyspace.Authorized() {
				authorized = s.keyspace
			} else {
				s.disconnect(closedRevoked)
			}
		}
		if tick%(h.registry.renewInterval()/checkInterval) == 0 {
			// make blocked clients retry, so that they detect a revoked key or a lost quorum
			h.wakeAllKeys()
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
