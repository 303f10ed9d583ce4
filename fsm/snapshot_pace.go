package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
)

const (
	// maxPaceLagBytes is how far a snapshot may be behind its pace. Its progress comes in blocks of up to about this size,
	// and an entry that follows a small write must not wait for one.
	maxPaceLagBytes = 4 << 20
	// minUnwrittenPart of the state always counts as unwritten, because the progress is an estimate.
	minUnwrittenPart = 4
)

// retentionUse is the memory of the state and of one snapshot before an entry.
type retentionUse struct{ accountedBytes, retainedBytes, limitBytes int64 }

func (u retentionUse) leftBytes() int64 { return u.limitBytes - u.retainedBytes }

// snapshotPace decides how far a paced snapshot must get before the next entry, so that it ends before the memory does.
// Writes thus slow down evenly, instead of stopping at the limit. Progress is measured in accounted bytes of the state.
type snapshotPace struct {
	stateBytes int64 // when the snapshot began
	peakBytes  int64 // accounted and retained
	dueBytes   int64 // the progress that the entries so far require
}

func newSnapshotPace(stateBytes int64) snapshotPace {
	return snapshotPace{stateBytes: stateBytes, peakBytes: stateBytes}
}

// observe precedes each entry. If the previous one has taken a part of the memory that was left, the same part of the
// rest of the snapshot becomes due. A deletion is retained, but takes no memory, and so delays nothing.
func (p *snapshotPace) observe(use retentionUse, writtenBytes int64) {
	taken := max(0, use.accountedBytes+use.retainedBytes-p.peakBytes)
	p.peakBytes += taken
	if taken == 0 || use.leftBytes() < 0 || p.hasEarned(use, writtenBytes) {
		return
	}
	part := float64(taken) / float64(taken+use.leftBytes())
	p.dueBytes = max(p.dueBytes, writtenBytes) + int64(part*float64(p.unwrittenBytes(writtenBytes)))
}

func (p *snapshotPace) unwrittenBytes(writtenBytes int64) int64 {
	return max(p.stateBytes-writtenBytes, p.stateBytes/minUnwrittenPart)
}

// awaitedBytes estimates the progress after which mustWait becomes false.
func (p *snapshotPace) awaitedBytes(use retentionUse, writtenBytes int64) int64 {
	if use.leftBytes() < 0 {
		return p.unwrittenBytes(writtenBytes)
	}
	return max(0, p.dueBytes-writtenBytes)
}

func (p *snapshotPace) mustWait(use retentionUse, writtenBytes int64) bool {
	isBehind := p.dueBytes-writtenBytes > maxPaceLagBytes && !p.hasEarned(use, writtenBytes)
	return isBehind || use.leftBytes() < 0
}

// hasEarned reports whether a snapshot retains no more than its head start, and of the rest of its limit the part that
// it has written.
func (p *snapshotPace) hasEarned(use retentionUse, writtenBytes int64) bool {
	headStart := use.limitBytes / headStartPart
	done := min(1, float64(writtenBytes)/float64(max(1, p.stateBytes)))
	return use.retainedBytes <= headStart+int64(done*float64(use.limitBytes-headStart))
}

// The accounted bytes of a record, and of an element of a collection, beyond their encoding. They are rounded down
// from the sizes in packages budget and keyspace.
const (
	recordOverheadBytes  = 96
	elementOverheadBytes = 20
)

func overheadBytes(record block.Record) int64 {
	key, _ := record.(*fsmpb.StoredKey)
	return recordOverheadBytes + elementOverheadBytes*int64(len(key.GetElements()))
}
