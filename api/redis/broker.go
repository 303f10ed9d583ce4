package redis

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/keyspace"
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
	closedGap           = "gap"
	closedOverflow      = "overflow"
	closedFragmentation = "fragmentation"
	closedRevoked       = "revoked"
	closedNoQuorum      = "no_quorum"
)

// pubsubMessage is a published message. Its size counts once against the memory budget, however many subscribers have
// yet to read it.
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

	pendingMessages, pendingBytes atomic.Int64 // of the messages that are in the inbox or in any mailbox

	inboxMu sync.Mutex // the state machine blocks on this lock, so pattern matching must happen outside it
	inbox   []*pubsubMessage
	lost    string // the reason why the inbox is incomplete

	mu          sync.Mutex
	matching    matchBudget
	subscribers map[*subscriber]bool
	topics      [topicKinds]shrinkingMap[string, *shrinkingSet[*subscriber]]
}

func newPubsubBroker(s *Server, app *sharedApplicationState) *pubsubBroker {
	return &pubsubBroker{
		account: memoryAccount{
			budget: &s.budget, app: app,
		}, closed: s.metrics.closedSubscribers, arrived: make(chan struct{}, 1),
		subscribers: map[*subscriber]bool{},
	}
}

// publish does not block.
func (b *pubsubBroker) publish(channel, payload string) {
	if !b.inUse.Load() {
		return
	}
	// Copy the strings, which may point into a log entry.
	m := &pubsubMessage{channel: strings.Clone(channel), payload: strings.Clone(payload)}
	if !b.account.reserve(m.size(), essential) {
		b.disconnectAll(closedOverflow)
		return
	}
	b.countPending(m, 1)
	m.references.Store(1)
	b.updateInboxAndWake(func() { b.inbox = append(b.inbox, m) })
}

// disconnectAll disconnects all subscribers. It does not block.
func (b *pubsubBroker) disconnectAll(reason string) { b.updateInboxAndWake(func() { b.lost = reason }) }

func (b *pubsubBroker) updateInboxAndWake(update func()) {
	b.inboxMu.Lock()
	defer b.inboxMu.Unlock()
	update()
	select {
	case b.arrived <- struct{}{}:
	default:
	}
}

func (b *pubsubBroker) unrefMessage(m *pubsubMessage) {
	if m.references.Add(-1) == 0 {
		b.account.release(m.size())
		b.countPending(m, -1)
	}
}

func (b *pubsubBroker) countPending(m *pubsubMessage, delta int64) {
	b.pendingMessages.Add(delta)
	b.pendingBytes.Add(delta * int64(m.size()))
}

// limitHeapGaps disconnects the slowest subscribers if the pending messages can keep gapBytes of spans in use. It
// returns their number.
func (b *pubsubBroker) limitHeapGaps(gapBytes int64) int {
	const objectsPerMessage = 3 // itself, its channel and its payload
	if maxRetainedBytes(objectsPerMessage*int(b.pendingMessages.Load()), int(b.pendingBytes.Load())) < gapBytes {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	slowest := b.slowestSubscribers(0)
	for _, s := range slowest {
		s.disconnect(closedFragmentation)
	}
	return len(slowest)
}

func (b *pubsubBroker) run(ctx context.Context) {
	for {
		select {
		case <-b.arrived:
			b.fanOutPendingMessages()
		case <-ctx.Done():
			return
		}
	}
}

// fanOutPendingMessages moves all published messages that this node has applied into the subscribers' mailboxes before
// it returns.
func (b *pubsubBroker) fanOutPendingMessages() {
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
		b.fanOutToPatterns(m)
		b.unrefMessage(m)
	}
	if len(inbox) > 0 && b.account.holdsHalfOfLimit() {
		for _, s := range b.slowestSubscribers(freeBytes) { // before a shortage affects all subscribers
			s.disconnect(closedOverflow)
		}
	}
}

// fanOutToPatterns disconnects the subscribers of the patterns for which the budget does not suffice.
func (b *pubsubBroker) fanOutToPatterns(m *pubsubMessage) {
	if b.topics[patternTopic].len() == 0 {
		return
	}
	b.matching.refill(time.Now())
	for pattern, subscribers := range b.topics[patternTopic].all() {
		matches, err := keyspace.MatchChannel(&b.matching, pattern, m.channel)
		if err != nil {
			for s := range subscribers.all() {
				s.disconnect(closedOverflow)
			}
			b.topics[patternTopic].remove(pattern) // it must cost nothing while its connections close
		} else if matches {
			b.fanOut(messageDelivery{m, patternTopic, pattern})
		}
	}
}

func (b *pubsubBroker) fanOut(d messageDelivery) {
	subscribers := b.topics[d.kind].get(d.topic)
	if subscribers == nil {
		return
	}
	for s := range subscribers.all() {
		if !s.enqueue(d) {
			s.disconnect(closedOverflow)
		}
	}
}

// slowestSubscribers returns the subscribers with the largest backlog, if that exceeds minBytes. It includes those with
// a similar backlog, which probably hold the same messages. The caller holds b.mu.
func (b *pubsubBroker) slowestSubscribers(minBytes int64) (slowest []*subscriber) {
	var longest int64
	for s := range b.subscribers {
		longest = max(longest, s.backlog.Load())
	}
	for s := range b.subscribers {
		if s.backlog.Load() > max(longest*3/4, minBytes) {
			slowest = append(slowest, s)
		}
	}
	return slowest
}

func (b *pubsubBroker) allSubscribers() []*subscriber {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.subscribers))
}

// addSubscriptions subscribes s to the named channels or patterns. It first routes pending messages, so s receives none
// that this node applied earlier.
func (b *pubsubBroker) addSubscriptions(s *subscriber, kind topicKind, names []string) {
	b.fanOutPendingMessages()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range names {
		if b.topics[kind].get(name) == nil {
			b.topics[kind].put(name, &shrinkingSet[*subscriber]{})
		}
		b.topics[kind].get(name).add(s)
		s.topics[kind].add(name)
		b.subscribers[s] = true
		b.inUse.Store(true)
	}
}

// removeSubscriptions unsubscribes s from the named channels or patterns. It first routes pending messages, so s
// receives all that this node applied earlier.
func (b *pubsubBroker) removeSubscriptions(s *subscriber, kind topicKind, names []string) {
	b.fanOutPendingMessages()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range names {
		s.topics[kind].remove(name)
		subscribers := b.topics[kind].get(name)
		if subscribers == nil { // fanOutToPatterns has removed the pattern
			continue
		}
		subscribers.remove(s)
		if subscribers.len() == 0 {
			b.topics[kind].remove(name)
		}
	}
	if s.subscriptionCount() == 0 {
		delete(b.subscribers, s)
		b.inUse.Store(len(b.subscribers) > 0)
	}
}
