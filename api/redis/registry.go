package redis

import (
	"context"
	"crypto/rand"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// subscriptionLease is how long the cluster still counts the subscribers of a failed node.
	subscriptionLease = 15 * time.Second
	renewInterval     = subscriptionLease / 3
	// serverRetention is how long the id of a failed node stays in keyspace.PubSubServers.
	serverRetention = 4 * subscriptionLease
	// maxUpdateBytes bounds one transaction of the registry.
	maxUpdateBytes = 256 << 10
)

type topic struct {
	kind topicKind
	name string
}

// subscriptionRegistry replicates the subscription counts of a hub for PUBLISH and PUBSUB; see
// [keyspace.PubSubServers]. It writes absolute counts, so a write with an unknown outcome can be repeated.
type subscriptionRegistry struct {
	id          string
	keys        [topicKinds]string
	clusterTime atomic.Int64 // Unix seconds, as last seen

	storing chan struct{} // a lock for store and rewrite; concurrent changes share a write
	rewrite bool          // the stored hashes are wrong

	mu        sync.Mutex
	counts    [topicKinds]map[string]int
	dirty     map[topic]bool
	contactAt time.Time // when the cluster last responded to a write
}

func newSubscriptionRegistry() *subscriptionRegistry {
	id := rand.Text()
	return &subscriptionRegistry{
		id: id, keys: [...]string{keyspace.PubSubChannels + id, keyspace.PubSubPatterns + id},
		storing: make(chan struct{}, 1),
		counts:  [topicKinds]map[string]int{{}, {}}, dirty: map[topic]bool{},
	}
}

func (r *subscriptionRegistry) adjustCounts(kind topicKind, names []string, delta int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.counts[channelTopic])+len(r.counts[patternTopic]) == 0 {
		r.contactAt = time.Now() // a new lease starts
	}
	for _, name := range names {
		r.dirty[topic{kind, name}] = true
		if r.counts[kind][name] += delta; r.counts[kind][name] == 0 {
			delete(r.counts[kind], name)
		}
	}
}

// readBarrier is a linearizable read: afterwards this node has applied all writes that were acknowledged before the
// call.
func (r *subscriptionRegistry) readBarrier(ctx context.Context, k session.Keyspace) error {
	_, err := r.transact(ctx, k, systemCommand("exists", keyspace.PubSubServers))
	return err
}

// transact also updates clusterTime.
func (r *subscriptionRegistry) transact(
	ctx context.Context, k session.Keyspace, c ...session.Command,
) ([]keyspace.Reply, error) {
	replies, err := runTransaction(ctx, k, append(c, systemCommand("time"))...)
	if err != nil {
		return nil, err
	}
	seconds, err := keyspace.ParseInt(replies[len(c)].Elems[0].Str)
	r.clusterTime.Store(seconds)
	return replies, err
}

// renewLease extends the lease if that is due, and reports whether it still holds.
func (r *subscriptionRegistry) renewLease(ctx context.Context, k session.Keyspace) bool {
	if r.sinceLastContact() >= renewInterval {
		_ = r.flushCounts(ctx, k) // retried at the next call
	}
	return r.sinceLastContact() < subscriptionLease
}

func (r *subscriptionRegistry) sinceLastContact() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.contactAt)
}

// flushCounts returns when the cluster has all earlier adjustments.
func (r *subscriptionRegistry) flushCounts(ctx context.Context, k session.Keyspace) error {
	select {
	case r.storing <- struct{}{}:
		defer func() { <-r.storing }()
	case <-ctx.Done():
		return session.ErrNoQuorum()
	}
	for {
		changes, lengths := r.takeChanges()
		if len(changes) == 0 && r.sinceLastContact() < renewInterval {
			return nil
		}
		stored, err := r.writeChanges(ctx, k, changes, lengths == [topicKinds]int{})
		if _, rejected := errors.AsType[keyspace.Error](err); err == nil || rejected {
			r.mu.Lock()
			r.contactAt = time.Now()
			r.mu.Unlock()
		}
		// The lengths differ after the lease has expired or a backup was restored.
		rewritten := r.rewrite
		if r.rewrite = err != nil || stored != lengths; err != nil || !r.rewrite || rewritten {
			return err
		}
	}
}

// takeChanges returns the commands that update the hashes, and the lengths that these have afterwards.
func (r *subscriptionRegistry) takeChanges() (changes []session.Command, lengths [topicKinds]int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rewrite {
		changes = append(changes, systemCommand("del", r.keys[:]...))
		clear(r.dirty)
		for kind := range topicKinds {
			for name := range r.counts[kind] {
				r.dirty[topic{kind, name}] = true
			}
		}
	}
	for t := range r.dirty {
		if n := r.counts[t.kind][t.name]; n > 0 {
			changes = append(changes, systemCommand("hset", r.keys[t.kind], t.name, strconv.Itoa(n)))
		} else {
			changes = append(changes, systemCommand("hdel", r.keys[t.kind], t.name))
		}
	}
	r.dirty = map[topic]bool{}
	return changes, [...]int{len(r.counts[channelTopic]), len(r.counts[patternTopic])}
}

// writeChanges executes the changes in transactions that each extend the lease, and returns the lengths of the hashes.
func (r *subscriptionRegistry) writeChanges(
	ctx context.Context, k session.Keyspace, changes []session.Command, empty bool,
) ([topicKinds]int, error) {
	for {
		n := 0
		for size := 0; n < len(changes) && size < maxUpdateBytes; n++ {
			size += subscriptionOverhead + len(changes[n].Args[1])
		}
		replies, err := r.transact(ctx, k, append(changes[:n:n], r.leaseCommands(empty)...)...)
		if err != nil {
			return [topicKinds]int{}, err
		}
		if changes = changes[n:]; len(changes) == 0 {
			return [...]int{int(replies[n].Int), int(replies[n+1].Int)}, nil
		}
	}
}

func (r *subscriptionRegistry) leaseCommands(empty bool) []session.Command {
	now, lease := r.clusterTime.Load(), strconv.FormatInt(subscriptionLease.Milliseconds(), 10)
	stale := strconv.FormatInt(now-int64(serverRetention.Seconds()), 10)
	membership := systemCommand("zadd", keyspace.PubSubServers, strconv.FormatInt(now, 10), r.id)
	if empty {
		membership = systemCommand("zrem", keyspace.PubSubServers, r.id)
	}
	return []session.Command{
		systemCommand("hlen", r.keys[channelTopic]), systemCommand("hlen", r.keys[patternTopic]),
		systemCommand("pexpire", r.keys[channelTopic], lease), systemCommand("pexpire", r.keys[patternTopic], lease),
		membership, systemCommand("zremrangebyscore", keyspace.PubSubServers, "-inf", stale),
		systemCommand("pexpire", keyspace.PubSubServers, lease),
	}
}
