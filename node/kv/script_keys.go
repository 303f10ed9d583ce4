package kv

import (
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxQueueKeys is how many of a script's declared keys can name its queue.
	maxQueueKeys = 16
	// contentionMemory is how long keys stay contended after a retry has got its turn. It covers that retry and the
	// next commands of its clients, which arrive together.
	contentionMemory = 250 * time.Millisecond
)

// firstScriptArgs returns the arguments of the first script command of t, which must have one.
func firstScriptArgs(t contract.Transaction) []string {
	return t.Commands[slices.IndexFunc(t.Commands, isScriptCommand)].Args
}

// declaredKeys returns the leading keys of the first script of t. A malformed command has none.
func declaredKeys(t contract.Transaction) []string {
	args := firstScriptArgs(t)
	if len(args) < 2 {
		return nil
	}
	count, err := keyspace.ParseInt(args[1])
	keys := args[2:]
	if err != nil || count < 0 || count > int64(len(keys)) {
		return nil
	}
	return keys[:min(count, maxQueueKeys)]
}

// contendedKeys counts the declared keys of a node's scripts that have recently conflicted. Further scripts with such a
// key would commit one by one, each under its own reservation. In one queue, they share a commit. It is safe for
// concurrent use.
type contendedKeys struct {
	seed maphash.Seed

	mu        sync.Mutex
	conflicts map[uint64]int // by the hash of a scriptQueueName, so that no long key is retained; no zero values
}

func newContendedKeys() *contendedKeys {
	return &contendedKeys{seed: maphash.MakeSeed(), conflicts: map[uint64]int{}}
}

// add counts a conflict of t, until contentionMemory after the call of resolved.
func (c *contendedKeys) add(applicationKey session.KeyHash, t contract.Transaction) (resolved func()) {
	var hashes []uint64
	for _, key := range declaredKeys(t) {
		hashes = append(hashes, maphash.Comparable(c.seed, scriptQueueName{applicationKey, key}))
	}
	c.adjust(hashes, 1)
	return func() { time.AfterFunc(contentionMemory, func() { c.adjust(hashes, -1) }) }
}

func (c *contendedKeys) adjust(hashes []uint64, delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, hash := range hashes {
		c.conflicts[hash] += delta
		if c.conflicts[hash] == 0 {
			delete(c.conflicts, hash)
		}
	}
}

func (c *contendedKeys) conflictsOf(name scriptQueueName) int {
	hash := maphash.Comparable(c.seed, name)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conflicts[hash]
}

// hasBetterQueue reports whether t declares a key that is more contended than that of its current queue.
func (c *contendedKeys) hasBetterQueue(current scriptQueueName, t contract.Transaction) bool {
	best := c.queueOf(current.applicationKey, t)
	return best != current && c.conflictsOf(best) > c.conflictsOf(current)
}

// queueOf returns the queue for t: that of its most contended key, or of the first among equals.
func (c *contendedKeys) queueOf(applicationKey session.KeyHash, t contract.Transaction) scriptQueueName {
	chosen, most := scriptQueueName{applicationKey: applicationKey}, -1
	for _, key := range declaredKeys(t) {
		name := scriptQueueName{applicationKey, key}
		if conflicts := c.conflictsOf(name); conflicts > most {
			chosen, most = name, conflicts
		}
	}
	return chosen
}
