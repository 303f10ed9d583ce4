package redis

import (
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// subscriber is the mailbox of a connection.
type subscriber struct {
	*keyspaceEventHub
	keyspace  contract.Keyspace
	transport *transport
	topics    [topicKinds]shrinkingSet[string] // belongs to the connection's goroutine
	backlog   atomic.Int64                     // bytes that it has yet to write

	mu           sync.Mutex
	mailbox      []messageDelivery
	disconnected bool
}

func (s *subscriber) subscriptionCount() int {
	return s.topics[channelTopic].len() + s.topics[patternTopic].len()
}

func (s *subscriber) enqueue(d messageDelivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disconnected || !s.broker.account.reserve(messageOverhead, essential) {
		return false
	}
	d.references.Add(1)
	s.backlog.Add(int64(d.size()))
	if s.mailbox = append(s.mailbox, d); len(s.mailbox) == 1 {
		s.transport.interruptRead()
	}
	return true
}

// drain empties the mailbox.
func (s *subscriber) drain(consume func(messageDelivery)) {
	s.mu.Lock()
	mailbox := s.mailbox
	s.mailbox = nil
	s.mu.Unlock()
	for i, d := range mailbox {
		consume(d)
		mailbox[i] = messageDelivery{}
		s.broker.account.release(messageOverhead)
		s.broker.unrefMessage(d.pubsubMessage)
		s.backlog.Add(-int64(d.size()))
	}
}

func (s *subscriber) disconnect(reason string) {
	s.mu.Lock()
	first := !s.disconnected
	s.disconnected = true
	s.mu.Unlock()
	if first {
		s.broker.closed.WithLabelValues(reason).Inc()
		s.transport.abort()
		s.drain(func(messageDelivery) {})
	}
}
