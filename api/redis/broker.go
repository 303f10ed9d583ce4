package redis

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/keyspace"
)

// topicKind distinguishes channels from patterns.
type topicKind int

const (
	channelTopic topicKind = iota
	patternTopic
	topicKinds
)

// Reasons for disconnecting a subscriber, which is the only way to tell it that it misses messages.
const (
	closedGap      = "gap"
	closedOverflow = "overflow"
	closedRevoked  = "revoked"
	closedNoQuorum = "no_quorum"
)

// pubsubMessage is charged once, however many subscribers have yet to read it.
type pubsubMessage struct {
	channel, payload string
	references       atomic.Int32
}

// messageOverhead covers a message or a delivery.
const messageOverhead = 64

func (m *pubsubMessage) size() int { return messageOverhead + len(m.channel) + len(m.payload) }

type messageDelivery struct {
	*pubsubMessage
	kind  topicKind
	topic string
}

// pubsubBroker routes messages to the mailboxes of subscribers. The lock order is mu, then inboxMu or subscriber.mu.
type pubsubBroker struct {
	account memoryAccount
	closed  *prometheus.CounterVec
	arrived chan struct{}
	inUse   atomic.Bool // there are subscribers

	inboxMu sync.Mutex // the state machine waits for it, so patterns are not matched under it
	inbox   []*pubsubMessage
	lost    string // the reason why the inbox is incomplete

	mu          sync.Mutex
	subscribers map[*subscriber]bool
	topics      [topicKinds]map[string]map[*subscriber]bool
}

func newPubsubBroker(s *Server, app *appState) *pubsubBroker {
	return &pubsubBroker{
		account: memoryAccount{
			budget: &s.budget, app: app,
		}, closed: s.metrics.closedSubscribers, arrived: make(chan struct{}, 1),
		subscribers: map[*subscriber]bool{}, topics: [topicKinds]map[string]map[*subscriber]bool{{}, {}},
	}
}

// publish does not block.
func (b *pubsubBroker) publish(channel, payload string) {
	if !b.inUse.Load() {
		return
	}
	// they may be parts of a log entry
	m := &pubsubMessage{channel: strings.Clone(channel), payload: strings.Clone(payload)}
	if !b.account.reserve(m.size(), essential) {
		b.disconnectAll(closedOverflow)
		return
	}
	m.references.Store(1)
	b.updateInbox(func() { b.inbox = append(b.inbox, m) })
}

// disconnectAll disconnects all subscribers. It does not block.
func (b *pubsubBroker) disconnectAll(reason string) { b.updateInbox(func() { b.lost = reason }) }

func (b *pubsubBroker) updateInbox(update func()) {
	b.inboxMu.Lock()
	defer b.inboxMu.Unlock()
	update()
	select {
	case b.arrived <- struct{}{}:
	default:
	}
}

func (b *pubsubBroker) releaseMessage(m *pubsubMessage) {
	if m.references.Add(-1) == 0 {
		b.account.release(m.size())
	}
}

func (b *pubsubBroker) run(ctx context.Context) {
	for {
		select {
		case <-b.arrived:
			b.routePending()
		case <-ctx.Done():
			return
		}
	}
}

// routePending returns when all messages that this node has applied are in the mailboxes.
func (b *pubsubBroker) routePending() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.inboxMu.Lock()
	inbox, lost := b.inbox, b.lost
	b.inbox, b.lost = nil, ""
	b.inboxMu.Unlock()
	if lost != "" {
		for s := range b.subscribers {
			s.disconnect(lost)
		}
	}
	for _, m := range inbox {
		b.fanOut(messageDelivery{m, channelTopic, m.channel})
		for pattern := range b.topics[patternTopic] {
			if keyspace.MatchChannel(pattern, m.channel) {
				b.fanOut(messageDelivery{m, patternTopic, pattern})
			}
		}
		b.releaseMessage(m)
	}
	if len(inbox) > 0 && len(b.subscribers) > 0 && int64(b.account.usedBytes()) > b.account.budget.perAppLimit()/2 {
		b.disconnectSlowest()
	}
}

func (b *pubsubBroker) fanOut(d messageDelivery) {
	for s := range b.topics[d.kind][d.topic] {
		if !s.enqueue(d) {
			s.disconnect(closedOverflow)
		}
	}
}

// disconnectSlowest frees memory before a lack of it affects all subscribers. Subscribers that are about equally far
// behind probably hold the same messages, so they are disconnected together.
func (b *pubsubBroker) disconnectSlowest() {
	longest := slices.MaxFunc(slices.Collect(maps.Keys(b.subscribers)), func(x, y *subscriber) int {
		return cmp.Compare(x.backlog.Load(), y.backlog.Load())
	}).backlog.Load()
	for s := range b.subscribers {
		if s.backlog.Load() > max(longest*3/4, freeBytes) {
			s.disconnect(closedOverflow)
		}
	}
}

func (b *pubsubBroker) allSubscribers() []*subscriber {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.subscribers))
}

// addSubscriptions starts subscriptions after the messages that this node has applied so far.
func (b *pubsubBroker) addSubscriptions(s *subscriber, kind topicKind, names []string) {
	b.routePending()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range names {
		if b.topics[kind][name] == nil {
			b.topics[kind][name] = map[*subscriber]bool{}
		}
		b.topics[kind][name][s], s.topics[kind][name], b.subscribers[s] = true, true, true
		b.inUse.Store(true)
	}
}

// removeSubscriptions ends subscriptions after the messages that this node has applied so far.
func (b *pubsubBroker) removeSubscriptions(s *subscriber, kind topicKind, names []string) {
	b.routePending()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range names {
		delete(s.topics[kind], name)
		if delete(b.topics[kind][name], s); len(b.topics[kind][name]) == 0 {
			delete(b.topics[kind], name)
		}
	}
	if s.subscriptionCount() == 0 {
		delete(b.subscribers, s)
		b.inUse.Store(len(b.subscribers) > 0)
	}
}
