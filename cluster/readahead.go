package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/internal/watermark"
)

// Raft reads committed entries from the log as fast as it can, and queues up to 128 batches of them for the state
// machine. After a restart that can be the whole log, which is as large as the state.

const (
	// maxReadAhead is how many entries Raft may hold in memory beyond the applied index: the batch that is being applied,
	// and the next. Raft hands over no entry until a batch is full, so one batch would be too few.
	maxReadAhead = 2 * maxAppendEntries
	// maxReadAheadWait keeps Raft going if the applied index does not advance, as over a run of its own no-op entries.
	maxReadAheadWait = time.Second
)

// readAheadLimit is a raft.LogStore that delays reads of committed entries far beyond the applied index.
type readAheadLimit struct {
	raft.LogStore
	closed      context.Context
	applied     *watermark.Index
	commitIndex func() uint64
}

// GetLog implements raft.LogStore.
func (l readAheadLimit) GetLog(index uint64, log *raft.Log) error {
	if index > l.applied.Load()+maxReadAhead && index <= l.commitIndex() {
		ctx, cancel := context.WithTimeout(l.closed, maxReadAheadWait)
		_ = l.applied.Wait(ctx, index-maxReadAhead) // the read proceeds in any case
		cancel()
	}
	return l.LogStore.GetLog(index, log)
}
