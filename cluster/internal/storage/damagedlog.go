package storage

import (
	"errors"
	"log/slog"

	"github.com/hashicorp/raft"
)

// snapshotFallbackLog lets a snapshot stand in for entries that cannot be read. Raft sends a follower the snapshot only
// for a missing entry, and retries any other error forever.
type snapshotFallbackLog struct {
	*snapshotConsistentLog
	trigger *SnapshotTrigger
	logger  *slog.Logger
}

// GetLog implements raft.LogStore. An unreadable entry counts as missing only once a snapshot covers it. Otherwise Raft
// would send the same snapshot again and again.
func (l snapshotFallbackLog) GetLog(index uint64, log *raft.Log) error {
	err := l.snapshotConsistentLog.GetLog(index, log)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	if index > l.snapshotPos().index {
		l.trigger.recordDamage()
		return err
	}
	l.logger.Error("a log entry cannot be read; using the snapshot instead; check the disk", "index", index, "error", err)
	return raft.ErrLogNotFound
}
