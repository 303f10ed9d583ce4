package sentinel

import (
	"slices"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// maxSubscriptions and maxTopicBytes bound the subscriptions of a connection. Lettuce has the most, with 13.
	maxSubscriptions = 32
	maxTopicBytes    = 64
	// maxPendingAnnouncements is how many lost peers a connection may have yet to receive before it is closed.
	maxPendingAnnouncements = 16

	errTooManySubscriptions keyspace.Error = keyspace.CodeTooLarge +
		" a Sentinel connection can subscribe to 32 channels or patterns of up to 64 bytes"
)

type message struct{ channel, payload string }

type subscription struct {
	topic     string
	isPattern bool
}

// subscribe implements the command "subscribe" or "psubscribe". It adds all topics or none.
func (c *conn) subscribe(command string, topics []string) error {
	all, counts := slices.Clone(c.subscriptions), make([]int, len(topics))
	for i, topic := range topics {
		if s := (subscription{topic, command == "psubscribe"}); !slices.Contains(all, s) {
			all = append(all, s)
		}
		counts[i] = len(all)
		if len(all) > maxSubscriptions || len(topic) > maxTopicBytes {
			return errTooManySubscriptions
		}
	}
	c.subscriptions = all
	for i, topic := range topics {
		c.push(keyspace.Bulk(command), keyspace.Bulk(topic), keyspace.Int(counts[i]))
	}
	return nil
}

// unsubscribe implements the command "unsubscribe" or "punsubscribe". Without topics it removes all of that kind.
func (c *conn) unsubscribe(command string, topics []string) {
	isPattern := command == "punsubscribe"
	if len(topics) == 0 {
		for _, s := range c.subscriptions {
			if s.isPattern == isPattern {
				topics = append(topics, s.topic)
			}
		}
	}
	if len(topics) == 0 {
		c.push(keyspace.Bulk(command), keyspace.Reply{}, keyspace.Int(len(c.subscriptions)))
	}
	for _, topic := range topics {
		removed := subscription{topic, isPattern}
		c.subscriptions = slices.DeleteFunc(c.subscriptions, func(s subscription) bool { return s == removed })
		c.push(keyspace.Bulk(command), keyspace.Bulk(topic), keyspace.Int(len(c.subscriptions)))
	}
}

// enqueue passes messages to deliverMessages without blocking. Any goroutine may call it.
func (c *conn) enqueue(messages []message) {
	select {
	case c.pending <- messages:
	default:
		c.abort()
	}
}

// deliverMessages sends the enqueued messages that match a subscription, until done is closed.
func (c *conn) deliverMessages(done <-chan struct{}) {
	for {
		select {
		case messages := <-c.pending:
			c.raw.AwaitRequestTurn() // one announcement wakes all connections
			c.mu.Lock()
			for _, m := range messages {
				c.pushIfSubscribed(m)
			}
			c.out.Flush()
			c.mu.Unlock()
		case <-done:
			return
		}
	}
}

func (c *conn) pushIfSubscribed(m message) {
	for _, s := range c.subscriptions {
		if s.isPattern && keyspace.Match(s.topic, m.channel) {
			c.push(bulks("pmessage", s.topic, m.channel, m.payload)...)
		} else if !s.isPattern && s.topic == m.channel {
			c.push(bulks("message", m.channel, m.payload)...)
		}
	}
}

func (c *conn) push(elems ...keyspace.Reply) {
	c.out.WriteReply(keyspace.Reply{Kind: keyspace.KindPush, Elems: elems})
}
