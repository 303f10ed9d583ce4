package storage

import (
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// Bounds on how many entries are retained before a snapshot. The minimum fills one AppendEntries request (64 entries);
// the maximum is what compaction can delete in a second or two.
const (
	minTrailing = 64
	maxTrailing = 1 << 20
)

// The log that is retained for a follower has at most catchUpFactor times Config.TrailingBytes, by default 512 MiB, and
// at most catchUpDiskPart of the disk: BoltDB's file keeps its peak size, and must leave room for the snapshots.
const (
	catchUpFactor   = 16
	catchUpDiskPart = 8
)

func maxCatchUpBytes(cfg Config, space *spaceMeter) uint64 {
	bytes := catchUpFactor * cfg.TrailingBytes
	if space.diskBytes > 0 {
		bytes = min(bytes, space.diskBytes/catchUpDiskPart)
	}
	return max(bytes, cfg.TrailingBytes)
}

// On a nearly full disk the log is compacted early and kept short, so that it reuses its space within the reserve.
const (
	NearlyFullSnapshotBytes = 8 << 20
	nearlyFullTrailingBytes = 4 << 20
)

// SnapshotTrigger decides when to snapshot and how much log to keep, based on bytes and commands. Raft counts entries,
// but a batched entry may hold one command or a thousand, so raft.Config.SnapshotThreshold should be disabled. It is
// safe for concurrent use.
type SnapshotTrigger struct {
	maxBytes, maxCommands       uint64
	trailingBytes, catchUpBytes uint64
	space                       *spaceMeter

	mu            sync.Mutex
	since         logGrowth // growth of the log since the newest snapshot
	snapshotBytes uint64    // size of the latest snapshot
	damaged       bool      // the latest snapshot, or an entry after it, cannot be read
	tail          logTail
	servers       uint64 // see SetServers; 0 = unknown
}

// logGrowth counts what has been appended to the log.
type logGrowth struct {
	entries, bytes, commands uint64
	stateBytes               int64 // by which applying it has enlarged the state; negative if the state has shrunk
}

func newSnapshotTrigger(cfg Config, space *spaceMeter) *SnapshotTrigger {
	catchUpBytes := maxCatchUpBytes(cfg, space)
	return &SnapshotTrigger{
		maxBytes: cfg.SnapshotBytes, maxCommands: cfg.SnapshotCommands, space: space,
		trailingBytes: cfg.TrailingBytes, catchUpBytes: catchUpBytes, tail: logTail{maxBytes: catchUpBytes},
	}
}

// CountCommandsTowardSnapshot counts applied commands. The state machine calls it, since only it knows how many an
// entry holds.
func (t *SnapshotTrigger) CountCommandsTowardSnapshot(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since.commands += uint64(n)
}

// CountStateGrowth counts the bytes by which applied entries have enlarged the state; they may be negative.
func (t *SnapshotTrigger) CountStateGrowth(bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since.stateBytes += bytes
}

// SetServers takes the number of servers in the cluster. On a nearly full disk, it divides NearlyFullSnapshotBytes: a
// client of one server may be limited to that part of the log, and must still cause the next snapshot.
func (t *SnapshotTrigger) SetServers(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.servers = uint64(n)
}

// ShouldSnapshot reports whether the log since the latest snapshot has reached Config.SnapshotBytes or that snapshot's
// size, whichever is larger. Snapshots thus never cost more writing than the log, however large the state.
// Config.SnapshotCommands scales in the same proportion. It also reports true if the latest snapshot is damaged, if
// the state has shrunk by half of that snapshot's size, and early on a nearly full disk. It is cheap enough to poll,
// and does not start a snapshot.
func (t *SnapshotTrigger) ShouldSnapshot() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.damaged || (t.space.nearlyFull.Load() && t.since.bytes >= NearlyFullSnapshotBytes/max(1, t.servers)) {
		return true
	}
	hasShrunk := uint64(max(0, -t.since.stateBytes)) >= max(t.maxBytes, t.snapshotBytes/2)
	if hasShrunk && t.since.entries > 0 { // or each restart would load the deleted data, possibly for days
		return true
	}
	share := max(1, float64(t.snapshotBytes)/float64(t.maxBytes))
	return t.since.entries > 0 &&
		(float64(t.since.bytes) >= share*float64(t.maxBytes) || float64(t.since.commands) >= share*float64(t.maxCommands))
}

// TrailingLogs returns how many entries a compaction retains (raft.ReloadableConfig.TrailingLogs): the last lag
// entries, which a follower still needs, and about Config.TrailingBytes in addition. See catchUpFactor for the
// limit. A follower that finds its next entry compacted must install a snapshot.
func (t *SnapshotTrigger) TrailingLogs(lag uint64) uint64 {
	return min(t.entriesOf(t.trailingBytes)+lag, t.entriesOf(t.catchUpBytes))
}

// entriesOf returns how many trailing entries hold about that many bytes, or fewer on a nearly full disk.
func (t *SnapshotTrigger) entriesOf(bytes uint64) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.space.nearlyFull.Load() {
		bytes = min(bytes, nearlyFullTrailingBytes)
	}
	return min(maxTrailing, max(minTrailing, t.tail.entriesOf(bytes)))
}

// IsNewestSnapshotDamaged reports whether reading the latest snapshot, or an entry after it, has failed.
func (t *SnapshotTrigger) IsNewestSnapshotDamaged() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.damaged
}

func (t *SnapshotTrigger) recordDamage() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.damaged = true
}

func (t *SnapshotTrigger) recordAppend(entries, bytes int) {
	if entries == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tail.append(logSpan{entries: uint64(entries), bytes: uint64(bytes)})
	t.since.entries += uint64(entries)
	t.since.bytes += uint64(bytes)
}

// measureExistingLog measures, at startup, how much log follows the latest snapshot. It stops reading once that is
// enough to trigger a snapshot.
func (t *SnapshotTrigger) measureExistingLog(log *snapshotConsistentLog) error {
	first, last, err := logBounds(log)
	if err != nil {
		return err
	}
	var entry raft.Log
	for index := max(first, log.snapshotPos().index+1); index <= last && !t.ShouldSnapshot(); index++ {
		if err := log.GetLog(index, &entry); err != nil {
			return fmt.Errorf("read log entry %d: %w", index, err)
		}
		t.recordAppend(1, entryBytes(&entry))
	}
	return nil
}

// currentLogGrowth returns how much the log has grown since the latest snapshot. A snapshot started now would cover
// that much.
func (t *SnapshotTrigger) currentLogGrowth() logGrowth {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.since
}

// recordSnapshot subtracts the growth that a snapshot covers and records its size.
func (t *SnapshotTrigger) recordSnapshot(covered logGrowth, size uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.snapshotBytes, t.damaged = size, false
	t.since.entries -= min(t.since.entries, covered.entries)
	t.since.bytes -= min(t.since.bytes, covered.bytes)
	t.since.commands -= min(t.since.commands, covered.commands)
	t.since.stateBytes -= covered.stateBytes
}
