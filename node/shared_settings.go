package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

// settingsCheckInterval is how often a node compares its shared settings with those of the other nodes.
const settingsCheckInterval = 3 * time.Second

// formatClusterWideSettings returns the settings that must be equal on all nodes, in configuration syntax. A node with
// different ones cannot join.
func (c Config) formatClusterWideSettings() string {
	return fmt.Sprintf("storage.shared_sessions: %t", !c.SessionsAtNode)
}

// warnOnSettingsMismatchLoop warns when other nodes run with different shared settings, as during a rolling change.
// Each session keeps the setting that it was created with.
func (n *Node) warnOnSettingsMismatchLoop(ctx context.Context) {
	ticker := time.NewTicker(settingsCheckInterval)
	defer ticker.Stop()
	var before, warned []string
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		others := n.log.SettingsMismatches()
		if slices.Equal(others, before) && !slices.Equal(others, warned) {
			// Warn only after two identical checks, since a node's new settings may not have arrived yet.
			warned = others
			if len(others) > 0 {
				n.logger.Warn(
					"other nodes have a different value for this setting; set the same value on all nodes and restart them",
					slog.String("here", n.config.formatClusterWideSettings()), slog.Any("nodes", others))
			}
		}
		before = others
	}
}
