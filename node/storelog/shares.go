package storelog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// The memory budget limits the data in a store, but not the log: overwrites can fill the store faster than snapshots
// replace them. So each flow has a share of the free memory for its entries.

const (
	// minShareBytes is the share of a flow in a store without free memory: enough for about 2,000 logouts.
	minShareBytes = 256 << 10
	// unsharedReserves are in no share: one for the next snapshot, and one so that the store is not full meanwhile.
	unsharedReserves = 2
	// stagedPart of the store's memory is for one large command from each server.
	stagedPart = 32
)

// checkStagedSize rejects the chunks of a command that is too large for the store. Snapshots contain the chunks that
// the servers have staged, and the memory budget does not count them. An import is exempt: its value may have grown
// by many small writes, and no other command is staged meanwhile.
func (l *Log) checkStagedSize(c *fsmpb.Command) error {
	h, total := l.known.Load(), int64(c.GetChunk().GetTotal())
	if h == nil || total == 0 || batching.FlowOf(c, l.machine).IsCluster() {
		return nil
	}
	if limit := l.store.CapacityBytes() / int64(stagedPart*h.serverCount()); total > limit {
		return session.TooLarge("", "the write has %d bytes, and the store's memory limit allows at most %d; "+
			"write less at once, or raise that limit", total, limit)
	}
	return nil
}

// shareBytes returns the share of each flow, if the store has a memory limit. It is what all flows have left of this
// server's part of the free memory, as in fairqueue.MayTakeSlot. One flow thus takes at most half of that part, and two
// take a third each, even before the store has measured their writes.
func (l *Log) shareBytes() (share int64, limited bool) {
	h, free := l.known.Load(), l.store.FreeBytes()
	if h == nil || free == Unlimited {
		return 0, false
	}
	ofServer := (free - unsharedReserves*reserveBytes(h)) / int64(h.serverCount())
	return max(minShareBytes, ofServer-l.shares.TotalBytes()), true
}

// TakeShare implements core.Log.
func (l *Log) TakeShare(f batching.Flow, bytes int64) bool {
	share, limited := l.shareBytes()
	return !limited || l.shares.Take(f, bytes, share)
}

// takeShareFor returns CodeOverloaded if the flow of c has used its share of the store.
func (l *Log) takeShareFor(ctx context.Context, c *fsmpb.Command) error {
	share, limited := l.shareBytes()
	if !limited || l.shares.Take(batching.ChargedFlowOf(ctx, c, l.machine), int64(c.SizeVT()), share) {
		return nil
	}
	return &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second, Err: fairqueue.ErrShed,
		Message: "the caller's recent writes fill its share of the store; the request was not executed; " +
			"if this persists, raise the store's memory limit",
	}
}
