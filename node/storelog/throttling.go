package storelog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// A store with limited throughput, such as DynamoDB, throttles all requests alike. While it does, each group of flows
// and the compaction are slowed down by their bytes, so that the retries of small writes succeed.

// timePerThrottledByte slows each of them down to 500 kB a second. That is an eighth of the write capacity of a new
// on-demand table: 4,000 units of 1 KB (DynamoDB Developer Guide, "On-demand capacity mode").
const timePerThrottledByte = 2 * time.Microsecond

// throttledWork returns the work that flow control charges for a group's bytes; 0 unless the store is throttled.
func (l *Log) throttledWork(bytes int) time.Duration {
	if !l.store.IsThrottled() {
		return 0
	}
	return time.Duration(bytes) * timePerThrottledByte / batching.MaxFlowSlowdown
}

// pauseIfThrottled precedes a compaction's write or deletion of a record with that many bytes.
func pauseIfThrottled(ctx context.Context, store Store, bytes int64) {
	if store.IsThrottled() {
		sleep(ctx, time.Duration(bytes)*timePerThrottledByte)
	}
}

// The retries for one part of a snapshot. In their 5 s, a table with 60 write units earns those of a part.
const (
	throttledRetries    = 10
	throttledRetryDelay = 500 * time.Millisecond
)

// retryIfThrottled repeats the transfer of a snapshot's part. If its failure restarted the whole snapshot, one that
// exceeds the store's burst capacity would never be complete.
func retryIfThrottled(ctx context.Context, store Store, transfer func() error) error {
	for retries := 0; ; retries++ {
		err := transfer()
		isThrottled := session.CodeOf(err) == session.CodeOverloaded && store.IsThrottled()
		if !isThrottled || retries == throttledRetries || ctx.Err() != nil {
			return err
		}
		sleep(ctx, throttledRetryDelay)
	}
}

func errStoreThrottled() error {
	return &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second,
		Message: "the store throttles requests, so nothing was changed; if this persists, raise its capacity",
	}
}
