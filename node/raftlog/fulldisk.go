package raftlog

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/session"
)

// fullDiskRetryAfter is the retry delay suggested to clients when the disk is full.
const fullDiskRetryAfter = 10 * time.Second

// fullDisks returns the leader's decision whether the cluster accepts new data. It does while a quorum of voters
// responds and has space. The result is nil if too few voters respond to decide.
func (l *Log) fullDisks(members []cluster.Member) *nodepb.FullDisks {
	var voters, withSpace int
	var free []uint64 // of the nearly full voters
	full := &nodepb.FullDisks{SnapshotIndex: math.MaxUint64}
	now := l.config.Clock.Monotonic()
	for _, m := range members {
		if m.Suffrage != cluster.Voter {
			continue
		}
		voters++
		disk, responds := l.peers.disk(m.ID, now)
		if m.Self {
			disk, responds = l.ownDisk(), true
		}
		switch {
		case !responds:
		case disk.nearlyFull:
			full.Names = append(full.Names, m.Name)
			free = append(free, disk.freeBytes)
			full.SnapshotIndex = min(full.SnapshotIndex, disk.snapshotIndex)
		default:
			withSpace++
		}
	}
	switch quorum := voters/2 + 1; {
	case withSpace >= quorum:
		return &nodepb.FullDisks{}
	case withSpace+len(full.Names) >= quorum:
		slices.Sort(free)
		dispensable := withSpace + len(free) - quorum
		full.FreeBytes = free[dispensable]
		return full
	}
	return nil
}

func (l *Log) ownDisk() diskState {
	disk := diskState{nearlyFull: l.cluster.CheckDiskSpace() != nil, snapshotIndex: l.cluster.NewestSnapshotIndex()}
	if free := l.cluster.DiskFree(); free != nil {
		disk.freeBytes = *free
	}
	return disk
}

// recordFullDisks adopts the leader's decision. Without one, the previous decision stays in force.
func (l *Log) recordFullDisks(decision *nodepb.FullDisks) {
	if decision == nil {
		return
	}
	previous := l.lastFullDisks.Swap(decision)
	if previous.GetSnapshotIndex() != decision.SnapshotIndex || len(decision.Names) == 0 {
		l.reserveShares.Reset()
	}
}

// checkQuorumHasSpace returns an error while the cluster rejects new data. Until a node that has just started hears
// from a leader, its own disk decides.
func (l *Log) checkQuorumHasSpace() error {
	decision := l.lastFullDisks.Load()
	if decision == nil {
		return l.cluster.CheckDiskSpace()
	}
	if len(decision.Names) == 0 {
		return nil
	}
	err := fmt.Errorf("too few nodes have disk space (nearly full: %s)", strings.Join(decision.Names, ", "))
	if own := l.cluster.CheckDiskSpace(); own != nil {
		return fmt.Errorf("%w; %w", err, own)
	}
	return err
}

const (
	// maxReserveShareBytes holds about 50,000 logouts.
	maxReserveShareBytes = cluster.NearlyFullSnapshotBytes
	// ownReserveBytes of the free space are left for the nodes' own entries.
	ownReserveBytes = 4 << 20
	// reserveSharePart of the other free space is the share of a flow at all nodes together. While a snapshot can fit, its
	// part at each node is enough to cause one.
	reserveSharePart = 6
	// unauthenticatedPart of a share is for each flow of writes that any client can cause. Each write can be an entry of
	// its own, and then takes about a dozen times its size in BoltDB.
	unauthenticatedPart = 16
)

// reserveShareBytes returns what one flow may append through one node between two snapshots of the nearly full nodes. A
// command takes more on disk than its size, and a caller has several flows at each node. So the share shrinks with the
// measured free space, as in fairqueue.MayTakeSlot. A caller can use all its shares before the next measurement
// arrives, so these must also fit together.
func (l *Log) reserveShareBytes() int64 {
	free := l.ownDisk().freeBytes
	if decision := l.lastFullDisks.Load(); decision != nil {
		free = decision.FreeBytes
	}
	shared := free - min(free, ownReserveBytes)
	nodes := uint64(max(1, len(l.cluster.Members())))
	return int64(min(shared/reserveSharePart/nodes, maxReserveShareBytes))
}

// takeReserveShare charges a flow, unless it has used its share. Its last command may exceed the share, but not by more
// than the share's own size.
func (l *Log) takeReserveShare(f batching.Flow, bytes int64) bool {
	share := l.reserveShareBytes()
	if f.IsUnauthenticated() {
		share /= unauthenticatedPart
	}
	if bytes > share && !f.IsCluster() {
		return false
	}
	return l.reserveShares.Take(f, bytes, share)
}

// TakeShare implements core.Log. Flows have shares only while no quorum has disk space.
func (l *Log) TakeShare(f batching.Flow, bytes int64) bool {
	return l.checkQuorumHasSpace() == nil || l.takeReserveShare(f, bytes)
}

// CheckSpace implements core.Log.
func (l *Log) CheckSpace() error {
	if full := l.checkQuorumHasSpace(); full != nil {
		return errNoSpaceForNewData(full)
	}
	return nil
}

// submitToReserve is Submit while no quorum has disk space; full is the reason. It rejects commands that add data. The
// others still grow the log, which cannot be compacted if no snapshot fits. So each flow has a share of the reserve.
func (l *Log) submitToReserve(ctx context.Context, c *fsmpb.Command, full error) (*fsmpb.Result, uint64, error) {
	if batching.CanGrowStoredData(c, l.machine) {
		return nil, 0, errNoSpaceForNewData(full)
	}
	flow, bytes := batching.ChargedFlowOf(ctx, c, l.machine), int64(c.SizeVT())
	if !l.takeReserveShare(flow, bytes) {
		return nil, 0, errNoSpace("the caller's writes exceed its share of the disks' reserve: %v", full)
	}
	result, index, err := l.submit(ctx, c)
	if err != nil && session.CodeOf(err) != session.CodeOutcomeUnknown {
		l.reserveShares.Refund(flow, bytes)
	}
	return result, index, err
}

func errNoSpaceForNewData(full error) error {
	return errNoSpace("nothing new can be stored: %v; reads and deletions still work", full)
}

func errNoSpace(format string, full error) error {
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: fullDiskRetryAfter, Err: contract.ErrNoSpace,
		Message: fmt.Sprintf(format, full) + "; free some disk space",
	}
}
