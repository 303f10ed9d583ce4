package kv

import (
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// maxQueueKeys is how many of a script's keys can name its queue. A reservation names as many.
	maxQueueKeys = 64
	// contentionMemory is how long keys stay contended after a retry has got its turn. It covers that retry and the
	// next commands of its clients, which arrive together.
	contentionMemory = 250 * time.Millisecond
)

// scriptKey is the hash of a key's name, so that no long name is retained. Colliding names only share a queue.
type scriptKey uint64

// scriptKeys are the distinct leading keys of a script, at most maxQueueKeys.
type scriptKeys []scriptKey

// firstScriptArgs returns the arguments of the first script command of t, which must have one.
func firstScriptArgs(t contract.Transaction) []string {
	return t.Commands[slices.IndexFunc(t.Commands, isScriptCommand)].Args
}

// contendedKeys counts the keys of a node's scripts that have recently conflicted. Further scripts with such a key
// would commit one by one, each under its own reservation. In one queue, they share a commit. It is safe for concurrent
// use.
type contendedKeys struct {
	seed maphash.Seed

	mu        sync.Mutex
	conflicts map[scriptQueueName]int // no zero values
}

func newContendedKeys() *contendedKeys {
	return &contendedKeys{seed: maphash.MakeSeed(), conflicts: map[scriptQueueName]int{}}
}

// appendKey adds a name to keys, unless they have it or are full.
func (c *contendedKeys) appendKey(keys scriptKeys, name string) scriptKeys {
	if len(keys) == maxQueueKeys {
		return keys
	}
	key := scriptKey(maphash.String(c.seed, name))
	if slices.Contains(keys, key) {
		return keys
	}
	return append(keys, key)
}

// declaredBy returns the keys that the first script of t declares. A malformed command has none.
func (c *contendedKeys) declaredBy(t contract.Transaction) (keys scriptKeys) {
	args := firstScriptArgs(t)
	if len(args) < 2 {
		return nil
	}
	count, err := keyspace.ParseInt(args[1])
	names := args[2:]
	if err != nil || count < 0 || count > int64(len(names)) {
		return nil
	}
	for _, name := range names[:min(count, maxQueueKeys)] {
		keys = c.appendKey(keys, name)
	}
	return keys
}

// add counts a conflict of a script, until contentionMemory after the call of resolved. It also counts for the script's
// queue, so that the conflicts of that queue alone are no reason to leave it.
func (c *contendedKeys) add(queue scriptQueueName, keys scriptKeys) (resolved func()) {
	c.adjust(queue, keys, 1)
	return func() { time.AfterFunc(contentionMemory, func() { c.adjust(queue, keys, -1) }) }
}

func (c *contendedKeys) adjust(queue scriptQueueName, keys scriptKeys, delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adjustLocked(queue, delta)
	for _, key := range keys {
		if key != queue.key {
			c.adjustLocked(scriptQueueName{queue.applicationKey, key}, delta)
		}
	}
}

func (c *contendedKeys) adjustLocked(name scriptQueueName, delta int) {
	c.conflicts[name] += delta
	if c.conflicts[name] == 0 {
		delete(c.conflicts, name)
	}
}

func (c *contendedKeys) isContended(name scriptQueueName) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conflicts[name] > 0
}

// bestQueue returns the queue of the most contended of the keys, or current if none is more contended than that. Among
// equals, it takes the first.
func (c *contendedKeys) bestQueue(current scriptQueueName, keys scriptKeys) scriptQueueName {
	c.mu.Lock()
	defer c.mu.Unlock()
	best := current
	for _, key := range keys {
		if name := (scriptQueueName{current.applicationKey, key}); c.conflicts[name] > c.conflicts[best] {
			best = name
		}
	}
	return best
}
