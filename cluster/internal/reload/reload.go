// Package reload adjusts a running Raft through its reloadable settings: the length of the trailing log, and the moment
// at which a follower starts an election.
package reload

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Reloader is the only caller of a Raft's ReloadConfig, which replaces all reloadable settings at once. It is safe for
// concurrent use.
type Reloader struct {
	raft    *raft.Raft
	timeout time.Duration // the heartbeat timeout

	mu sync.Mutex // serializes reading the settings and writing them back
}

// SetTimeouts sets the heartbeat, election and lease timeouts of a Raft that a Reloader will adjust.
func SetTimeouts(cfg *raft.Config, timeout time.Duration) {
	cfg.HeartbeatTimeout = timeout
	cfg.LeaderLeaseTimeout = timeout
	cfg.ElectionTimeout = timeout + timeoutPadding // Raft requires at least the heartbeat timeout
}

// New returns a Reloader for r, whose configuration has passed through SetTimeouts.
func New(r *raft.Raft) *Reloader {
	return &Reloader{raft: r, timeout: r.ReloadableConfig().HeartbeatTimeout}
}

// SetTrailingLogs sets the number of entries that the next compaction keeps.
func (r *Reloader) SetTrailingLogs(entries uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	settings := r.raft.ReloadableConfig()
	settings.TrailingLogs = entries
	if err := r.raft.ReloadConfig(settings); err != nil {
		return fmt.Errorf("set the trailing log: %w", err)
	}
	return nil
}
