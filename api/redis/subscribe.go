package redis

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

func subscriptionCommands() []commandSpec {
	const mode = whileSubscribed | notInMulti
	return []commandSpec{
		{name: "subscribe", arity: -2, flags: mode, handle: batchingSubscriptionHandler(channelTopic.subscribe)},
		{name: "psubscribe", arity: -2, flags: mode, handle: batchingSubscriptionHandler(patternTopic.subscribe)},
		{name: "unsubscribe", arity: -1, flags: mode, handle: batchingSubscriptionHandler(channelTopic.unsubscribe)},
		{name: "punsubscribe", arity: -1, flags: mode, handle: batchingSubscriptionHandler(patternTopic.unsubscribe)},
	}
}

// maxBatchSubscriptions is the number of channels or patterns at which a subscriptionBatch is executed.
const maxBatchSubscriptions = 1024

// subscriptionBatch merges consecutive subscription commands of the same type, so that they need only one write to the
// log. Celery sends a SUBSCRIBE for each task without waiting for the reply, and misses results if the connection falls
// behind.
type subscriptionBatch struct {
	request  // with the arguments of all
	requests int
	execute  func(*conn, subscriptionBatch)
}

func batchingSubscriptionHandler(execute func(*conn, subscriptionBatch)) func(*conn, request) {
	return func(c *conn, r request) {
		run := &c.subscribing
		run.command = r.command
		run.execute = execute
		run.args = append(run.args, r.args...)
		run.requests++
		run.held += r.held
		if !run.canAppend(r) {
			c.flushSubscriptionBatch()
		}
	}
}

func (b *subscriptionBatch) canAppend(r request) bool {
	return r.command == b.command && len(r.args) > 0 && len(b.args) < maxBatchSubscriptions &&
		subscriptionMemoryBytes(r.args) <= keyspace.MaxPatternBytes // none that may be rejected for its size
}

func (c *conn) flushSubscriptionBatch() {
	c.endTurn()
	run := c.subscribing
	c.subscribing = subscriptionBatch{}
	if run.requests > 0 && c.keyspace != nil {
		run.execute(c, run)
	}
}

const (
	// subscriptionOverhead covers the map entries of a subscription in the subscriber, the broker and the registry.
	subscriptionOverhead = 384
	maxTopicBytes        = 16 << 10
	// confirmationBytes estimates the output that takes as long as encoding the reply for one name.
	confirmationBytes = 128

	errTopicTooLarge keyspace.Error = keyspace.CodeTooLarge + " a channel cannot exceed 16 KiB"
)

func (kind topicKind) sizeLimit() (maxBytes int, exceeded error) {
	if kind == patternTopic {
		return keyspace.MaxPatternBytes, keyspace.ErrPatternTooLarge
	}
	return maxTopicBytes, errTopicTooLarge
}

func subscriptionMemoryBytes(names []string) (size int) {
	for _, name := range names {
		size += subscriptionOverhead + len(name)
	}
	return size
}

// planSubscriptionChanges returns the distinct names whose subscription a command adds (delta 1) or removes (delta -1),
// and the number of subscriptions after each argument.
func (c *conn) planSubscriptionChanges(
	kind topicKind, names []string, delta int,
) (changed []string, counts []int32) {
	if c.subscriber == nil {
		c.subscriber = &subscriber{
			keyspaceEventHub: c.ensureKeyspaceEventHub(), keyspace: c.keyspace, transport: &c.transport,
		}
	}
	c.inTurnIfMany(len(names), func() {
		seen := map[string]bool{}
		counts = make([]int32, len(names))
		for i, name := range names {
			if !seen[name] && c.subscriber.topics[kind].contains(name) == (delta < 0) {
				seen[name] = true
				changed = append(changed, name)
			}
			counts[i] = int32(c.subscriber.subscriptionCount() + delta*len(changed))
		}
	})
	return changed, counts
}

func (kind topicKind) subscribe(c *conn, r subscriptionBatch) {
	added, counts := c.planSubscriptionChanges(kind, r.args, 1)
	if err := c.addSubscriptions(kind, added); err != nil {
		for range r.requests {
			c.enqueueReadyReply(r.request, keyspace.Reply{}, err)
			r.held = 0
		}
		if isTemporary(err) { // go-redis ignores the reply, and subscribes again only on a new connection
			c.executeBatch()
			c.closing = true
		}
	} else {
		c.confirmSubscriptions(r, r.args, counts)
	}
	c.onSubscriptionsChanged()
}

// addSubscriptions subscribes the connection in three steps, so that every subscriber counted by PUBLISH receives the
// message. First this node applies all acknowledged messages, which the subscriber must not receive. Then it starts
// queuing new messages for the subscriber. Finally it adds the subscriptions to the cluster-wide counts.
func (c *conn) addSubscriptions(kind topicKind, names []string) error {
	s := c.subscriber
	maxBytes, errTooLarge := kind.sizeLimit()
	if slices.ContainsFunc(names, func(name string) bool { return len(name) > maxBytes }) {
		c.keyspace.Report(session.IncidentTooLarge, "SUBSCRIBE")
		return errTooLarge
	}
	if err := s.registry.readBarrier(c.requestContext(), c.keyspace); err != nil {
		return err
	}
	if !c.account.reserve(subscriptionMemoryBytes(names), essential) {
		return resp.ErrBuffersFull
	}
	s.broker.addSubscriptions(s, kind, names)
	s.registry.adjustCounts(kind, names, 1)
	err := s.registry.flushCounts(c.requestContext(), c.keyspace)
	if err != nil {
		s.registry.adjustCounts(kind, names, -1)
		c.removeSubscriptions(kind, names)
		s.drain(func(d messageDelivery) {
			if s.topics[d.kind].contains(d.topic) {
				c.sendMessage(d)
			}
		})
	}
	return err
}

// unsubscribe reverses the steps of addSubscriptions. It succeeds even without a quorum: the cluster-wide subscriber
// counts are then corrected at their next periodic write, or expire.
func (kind topicKind) unsubscribe(c *conn, r subscriptionBatch) {
	names := r.args
	if len(names) == 0 && c.subscriber != nil {
		topics := &c.subscriber.topics[kind]
		c.inTurnIfMany(topics.len(), func() { names = slices.Sorted(topics.all()) })
	}
	removed, counts := c.planSubscriptionChanges(kind, names, -1)
	if len(removed) > 0 {
		s := c.subscriber
		s.registry.adjustCounts(kind, removed, -1)
		if s.registry.flushCounts(c.requestContext(), c.keyspace) == nil {
			_ = s.registry.readBarrier(c.requestContext(), c.keyspace)
		}
		c.removeSubscriptions(kind, removed)
		c.deliverMessages()
	}
	if len(names) == 0 {
		c.sendPush(keyspace.Bulk(r.command.name), keyspace.Reply{}, keyspace.Int(c.subscriber.subscriptionCount()))
	}
	c.confirmSubscriptions(r, names, counts)
	c.onSubscriptionsChanged()
}

func (c *conn) removeSubscriptions(kind topicKind, names []string) {
	c.subscriber.broker.removeSubscriptions(c.subscriber, kind, names)
	c.account.release(subscriptionMemoryBytes(names))
}

// dropSubscriptions ends all subscriptions without replies.
func (c *conn) dropSubscriptions() {
	s := c.subscriber
	if s == nil {
		return
	}
	for kind := range topicKinds {
		names := slices.Collect(s.topics[kind].all())
		s.registry.adjustCounts(kind, names, -1)
		c.removeSubscriptions(kind, names)
	}
	s.drain(func(messageDelivery) {})
	c.onSubscriptionsChanged()
	ctx, cancel := context.WithTimeout(c.server.ctx, c.server.config.RequestTimeout) // the connection may be closed
	defer cancel()
	_ = s.registry.flushCounts(ctx, c.keyspace) // see unsubscribe
}

func (c *conn) onSubscriptionsChanged() {
	s := c.subscriber
	c.updateClientInfo(func(i *clientInfo) {
		i.channels, i.patterns = s.topics[channelTopic].len(), s.topics[patternTopic].len()
	})
	if s.subscriptionCount() == 0 {
		c.subscriber = nil
	}
}

// confirmSubscriptions builds each reply only when it sends it, because all of them take many times the memory of r.
func (c *conn) confirmSubscriptions(r subscriptionBatch, names []string, counts []int32) {
	for i := 0; i < len(names) && c.canSendReplies(); i++ {
		c.chargeOutput(confirmationBytes)
		c.sendPush(keyspace.Bulk(r.command.name), keyspace.Bulk(names[i]), keyspace.Int(int(counts[i])))
	}
	for range r.requests {
		c.countCommand(r.request, false)
	}
	c.account.release(r.held)
}

// deliverMessages sends the client its pending pub/sub messages, up to the last one that this node has applied.
func (c *conn) deliverMessages() {
	if s := c.subscriber; s != nil && c.canSendReplies() {
		if s.backlog.Load() > 0 { // one message can have woken all connections of the application
			c.awaitIOTurn()
		}
		s.broker.fanOutPendingMessages()
		checked := false
		s.drain(func(d messageDelivery) {
			if !checked && !c.keyspace.Authorized() {
				// checked after dequeuing, so that no message published after the key's revocation is delivered
				s.disconnect(closedRevoked)
			}
			checked = true
			c.sendMessage(d)
		})
	}
}

func (c *conn) sendMessage(d messageDelivery) {
	if d.kind == patternTopic {
		c.sendPush(bulkReplies("pmessage", d.topic, d.channel, d.payload)...)
	} else {
		c.sendPush(bulkReplies("message", d.channel, d.payload)...)
	}
}

func (c *conn) sendPush(elems ...keyspace.Reply) {
	c.out.WriteReply(keyspace.Reply{Kind: keyspace.KindPush, Elems: elems})
}
