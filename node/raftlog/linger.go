package raftlog

import (
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
)

// entryBatchingPolicy decides which batches an entry waits for, and for how long.
//
// A node sends its next batch only after the previous one has completed. An entry is therefore complete once it has a
// batch from every recent writer: every node with a batch in, or queued behind, one of the last two entries.
type entryBatchingPolicy struct {
	linger      batching.LingerPolicy // in commands
	writers     int                   // nodes with a batch in the last entry or queued behind it
	prevWriters int                   // the same for the entry before it
}

// extendBelow is batching.LingerPolicy.ExtendBelow for all nodes together.
const extendBelow = 100

func newEntryBatchingPolicy(allowLongerDelay bool) entryBatchingPolicy {
	if !allowLongerDelay {
		return entryBatchingPolicy{}
	}
	return entryBatchingPolicy{linger: batching.LingerPolicy{ExtendBelow: extendBelow}}
}

// isEntryFull reports whether an entry of this size should be proposed without waiting.
func (c *entryBatchingPolicy) isEntryFull(batches, commands int) bool {
	return batches >= max(c.writers, c.prevWriters) || commands >= c.linger.TargetSize()
}

// recordEntry records the last entry's writers, its commands, the commands queued behind it, and its latency.
func (c *entryBatchingPolicy) recordEntry(writers, commands, queued int, took time.Duration) {
	c.writers, c.prevWriters = writers, c.writers
	c.linger.RecordBatch(commands, queued, took)
}
