package redis

import (
	"context"
	"crypto/rand"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// renewalsPerLease is how often a node renews its subscriber counts within Config.SubscriptionLease.
	renewalsPerLease = 3
	// serverRetentionLeases is for how many leases a failed node's ID stays in the cluster's set of nodes with
	// subscribers (keyspace.PubSubServers).
	serverRetentionLeases = 4
	// maxUpdateBytes bounds one transaction of the registry.
	maxUpdateBytes = 256 << 10
)

type channelOrPattern struct {
	kind topicKind
	name string
}

// subscriptionRegistry replicates this node's subscriber counts for one application, so that PUBLISH and PUBSUB
// can report cluster-wide totals; see [keyspace.PubSubServers]. It writes absolute counts, so a write with an unknown
// outcome can be repeated.
type subscriptionRegistry struct {
	id          string
	lease       time.Duration
	keys        [topicKinds]string
	clusterTime atomic.Int64 // Unix seconds, as last seen

	// a semaphore that serializes writes of the counts and guards rewrite; concurrent changes share one write
	storing chan struct{}
	rewrite bool // the stored hashes are wrong

	mu        sync.Mutex
	counts    [topicKinds]shrinkingMap[string, int]
	dirty     map[channelOrPattern]bool
	contactAt time.Time // when the cluster last responded to a write
}

func newSubscriptionRegistry(lease time.Duration) *subscriptionRegistry {
	id := rand.Text()
	return &subscriptionRegistry{
		id: id, lease: lease, keys: [...]string{keyspace.PubSubChannels + id, keyspace.PubSubPatterns + id},
		storing: make(chan struct{}, 1),
		dirty:   map[channelOrPattern]bool{},
	}
}

func (r *subscriptionRegistry) adjustCounts(kind topicKind, names []string, delta int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts[channelTopic].len()+r.counts[patternTopic].len() == 0 {
		r.contactAt = time.Now() // a new lease starts
	}
	for _, name := range names {
		r.dirty[channelOrPattern{kind, name}] = true
		r.counts[kind].put(name, r.counts[kind].get(name)+delta)
		if r.counts[kind].get(name) == 0 {
			r.counts[kind].remove(name)
		}
	}
}

// readBarrier is a linearizable read: afterwards this node has applied all writes that were acknowledged before the
// call.
func (r *subscriptionRegistry) readBarrier(ctx context.Context, k contract.Keyspace) error {
	_, err := r.runTransactionAndUpdateTime(ctx, k, systemDBCommand("exists", keyspace.PubSubServers))
	return err
}

// runTransactionAndUpdateTime also updates clusterTime.
func (r *subscriptionRegistry) runTransactionAndUpdateTime(
	ctx context.Context, k contract.Keyspace, c ...contract.Command,
) ([]keyspace.Reply, error) {
	replies, err := runTransaction(ctx, k, append(c, systemDBCommand("time"))...)
	if err != nil {
		return nil, err
	}
	seconds, err := keyspace.ParseInt(replies[len(c)].Elems[0].Str)
	r.clusterTime.Store(seconds)
	return replies, err
}

// renewLease refreshes the TTL of this node's replicated subscriber counts if that is due, and reports whether they
// have not yet expired.
func (r *subscriptionRegistry) renewLease(ctx context.Context, k contract.Keyspace) bool {
	if r.timeSinceLeaseRenewal() >= r.renewInterval() {
		_ = r.flushCounts(ctx, k) // retried at the next call
	}
	return r.timeSinceLeaseRenewal() < r.lease
}

func (r *subscriptionRegistry) renewInterval() time.Duration {
	return r.lease / renewalsPerLease
}

func (r *subscriptionRegistry) timeSinceLeaseRenewal() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.contactAt)
}

// flushCounts blocks until all earlier changes to the subscriber counts have been written to the cluster.
func (r *subscriptionRegistry) flushCounts(ctx context.Context, k contract.Keyspace) error {
	select {
	case r.storing <- struct{}{}:
		defer func() { <-r.storing }()
	case <-ctx.Done():
		return contract.ErrNoQuorum()
	}
	if r.rewrite {
		// A rewrite is expensive to build, and thousands of connections can fail in a row, as with a revoked key.
		if err := r.readBarrier(ctx, k); err != nil {
			return err
		}
	}
	for {
		changes, lengths := r.takePendingCountUpdates()
		if len(changes) == 0 && r.timeSinceLeaseRenewal() < r.renewInterval() {
			return nil
		}
		stored, err := r.writeCountUpdates(ctx, k, changes, lengths == [topicKinds]int{})
		if _, rejected := errors.AsType[keyspace.Error](err); err == nil || rejected {
			r.mu.Lock()
			r.contactAt = time.Now()
			r.mu.Unlock()
		}
		// The stored hashes have unexpected lengths if their TTL has expired or a backup was restored. They are then
		// rewritten in full.
		rewritten := r.rewrite
		if r.rewrite = err != nil || stored != lengths; err != nil || !r.rewrite || rewritten {
			return err
		}
	}
}

// takePendingCountUpdates returns the commands that write the pending subscriber counts to this node's Redis hashes,
// and the expected length of each hash afterwards.
func (r *subscriptionRegistry) takePendingCountUpdates() (changes []contract.Command, lengths [topicKinds]int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rewrite {
		changes = append(changes, systemDBCommand("del", r.keys[:]...))
		clear(r.dirty)
		for kind := range topicKinds {
			for name := range r.counts[kind].all() {
				r.dirty[channelOrPattern{kind, name}] = true
			}
		}
	}
	for t := range r.dirty {
		if n := r.counts[t.kind].get(t.name); n > 0 {
			changes = append(changes, systemDBCommand("hset", r.keys[t.kind], t.name, strconv.Itoa(n)))
		} else {
			changes = append(changes, systemDBCommand("hdel", r.keys[t.kind], t.name))
		}
	}
	r.dirty = map[channelOrPattern]bool{}
	return changes, [...]int{r.counts[channelTopic].len(), r.counts[patternTopic].len()}
}

// writeCountUpdates writes subscriber counts to this node's Redis hashes, in transactions that each refresh the TTL. It
// returns the resulting length of each hash.
func (r *subscriptionRegistry) writeCountUpdates(
	ctx context.Context, k contract.Keyspace, changes []contract.Command, noSubscriptions bool,
) ([topicKinds]int, error) {
	for {
		n := 0
		for size := 0; n < len(changes) && size < maxUpdateBytes; n++ {
			size += subscriptionOverhead + len(changes[n].Args[1])
		}
		replies, err := r.runTransactionAndUpdateTime(ctx, k,
			append(changes[:n:n], r.leaseRenewalCommands(noSubscriptions)...)...)
		if err != nil {
			return [topicKinds]int{}, err
		}
		if changes = changes[n:]; len(changes) == 0 {
			return [...]int{int(replies[n].Int), int(replies[n+1].Int)}, nil
		}
	}
}

func (r *subscriptionRegistry) leaseRenewalCommands(noSubscriptions bool) []contract.Command {
	now, lease := r.clusterTime.Load(), strconv.FormatInt(r.lease.Milliseconds(), 10)
	stale := strconv.FormatInt(now-int64(serverRetentionLeases*r.lease.Seconds()), 10)
	membership := systemDBCommand("zadd", keyspace.PubSubServers, strconv.FormatInt(now, 10), r.id)
	if noSubscriptions {
		membership = systemDBCommand("zrem", keyspace.PubSubServers, r.id)
	}
	return []contract.Command{
		systemDBCommand("hlen", r.keys[channelTopic]), systemDBCommand("hlen", r.keys[patternTopic]),
		systemDBCommand("pexpire", r.keys[channelTopic], lease), systemDBCommand("pexpire", r.keys[patternTopic], lease),
		membership, systemDBCommand("zremrangebyscore", keyspace.PubSubServers, "-inf", stale),
		systemDBCommand("pexpire", keyspace.PubSubServers, lease),
	}
}
