package client

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// cacheRefresh is how often a cached session in use is checked with the cluster anyway. That check touches the session
	// and picks up changed attributes.
	cacheRefresh = time.Minute
	// cacheTTLDivisor limits the time between two such checks to this fraction of the session's remaining lifetime.
	cacheTTLDivisor = 10
	// maxCacheEntries limits the size of a Cache. At the limit, the cache is cleared.
	maxCacheEntries = 1 << 17
	// maxClockDrift is the assumed maximum drift between the leader's clock and the local clock from one event stream
	// heartbeat to the next.
	maxClockDrift = time.Millisecond
)

// Cache serves repeated checks from memory until an event invalidates the session. Run must be running to receive the
// cluster's events. Without a live event stream, every check goes to the cluster.
//
// After a logout, a key is rejected within about one network delay. If the connection breaks at that moment, it is
// rejected after at most session.EventStreamTimeout plus one second.
type Cache struct {
	client *Client

	mu         sync.Mutex
	validUntil time.Time // entries are trusted until then
	// When the event stream's first heartbeat was received (local clock) and stamped (leader's clock). lag is the smallest
	// delivery delay of any later message, relative to that heartbeat's.
	firstReceived, firstLogTime time.Time
	lag                         time.Duration
	entries                     map[cacheKey]cacheEntry
	keysBySession               map[session.ID][]cacheKey
	// Recently invalidated sessions (by ID) and users (by name).
	invalidated map[any]time.Time
}

// cacheKey is a key hash and the address it came from, because a session can be bound to an address.
type cacheKey struct {
	hash    session.KeyHash
	address netip.Addr
}

type cacheEntry struct {
	session.CheckResult
	expiresAt time.Time
}

// NewCache returns a cache for a service whose key is in Config.Key.
func (c *Client) NewCache() *Cache {
	k := &Cache{client: c, invalidated: map[any]time.Time{}}
	k.reset()
	return k
}

// Run processes events until ctx is canceled or the service's key becomes invalid.
func (cache *Cache) Run(ctx context.Context) error {
	events := cache.client.Subscribe(session.SubscribeOptions{})
	defer events.Close()
	for {
		batch, err := events.Next(ctx)
		if err != nil {
			cache.mu.Lock()
			defer cache.mu.Unlock()
			cache.validUntil = time.Time{}
			return err
		}
		cache.applyEventBatch(batch, time.Now())
	}
}

// Check checks a user's key, like Client.Check with For.
func (cache *Cache) Check(ctx context.Context, p session.PresentedKey) (session.CheckResult, error) {
	at, requestedAt := cacheKey{p.Key.Hash(), p.Address}, time.Now()
	cache.mu.Lock()
	known, ok := cache.entries[at]
	fresh := ok && requestedAt.Before(cache.validUntil) && requestedAt.Before(known.expiresAt)
	cache.mu.Unlock()
	if fresh {
		return known.CheckResult, nil
	}
	checked, err := cache.client.Check(ctx, For(p))
	if err == nil {
		cache.store(at, checked, requestedAt)
	}
	return checked, err
}

// store caches a result, unless the session was invalidated after the request started.
func (cache *Cache) store(key cacheKey, c session.CheckResult, requestedAt time.Time) {
	ttl := cacheRefresh
	if !c.ExpiresAt.IsZero() {
		ttl = min(ttl, c.ExpiresAt.Sub(c.At)/cacheTTLDivisor)
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if !cache.invalidated[c.ID].Before(requestedAt) || !cache.invalidated[c.User].Before(requestedAt) {
		return
	}
	if len(cache.entries) >= maxCacheEntries {
		cache.reset()
	}
	if _, again := cache.entries[key]; !again {
		cache.keysBySession[c.ID] = append(cache.keysBySession[c.ID], key)
	}
	cache.entries[key] = cacheEntry{c, requestedAt.Add(ttl)}
}

func (cache *Cache) reset() {
	cache.entries, cache.keysBySession = map[cacheKey]cacheEntry{}, map[session.ID][]cacheKey{}
}

// applyEventBatch processes a batch of events and extends the cache's validity.
func (cache *Cache) applyEventBatch(b session.EventBatch, now time.Time) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	for i := range b.Events {
		cache.invalidate(&b.Events[i], now)
	}
	if b.At.IsZero() {
		return
	}
	if cache.firstReceived.IsZero() {
		cache.firstReceived, cache.firstLogTime = now, b.At
	}
	// Shorten the cache's validity by the time that this message was delayed beyond the fastest one.
	lag := now.Sub(cache.firstReceived) - b.At.Sub(cache.firstLogTime)
	cache.lag = min(cache.lag+maxClockDrift, lag)
	cache.validUntil = now.Add(session.EventStreamTimeout - (lag - cache.lag))
	for what, at := range cache.invalidated {
		if now.Sub(at) > cache.client.config.Timeout {
			delete(cache.invalidated, what)
		}
	}
}

// invalidate removes the event's session, or all sessions of its user.
func (cache *Cache) invalidate(e *session.Event, now time.Time) {
	switch {
	case e.Kind == session.EventReset:
		cache.reset()
	case e.Kind == session.EventLogin || e.Kind == session.EventSession || e.Kind == session.EventReady:
	case !e.Session.IsZero():
		cache.invalidated[e.Session] = now
		for _, at := range cache.keysBySession[e.Session] {
			delete(cache.entries, at)
		}
		delete(cache.keysBySession, e.Session)
	default:
		cache.invalidated[e.User], cache.invalidated[e.FormerUser] = now, now
		for at, c := range cache.entries {
			if c.User == e.User || c.User == e.FormerUser {
				delete(cache.entries, at)
			}
		}
	}
}
