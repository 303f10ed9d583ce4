package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

// termsLook is how often a node compares its settings with those that the others announce.
const termsLook = 3 * time.Second

// terms are the settings that all nodes must have alike, as operators write them. A node that has others cannot join.
func (c Config) terms() string { return fmt.Sprintf("storage.shared_sessions: %t", !c.SessionsAtNode) }

// watchTerms warns when other nodes run with other terms. That is so while an operator changes them, one node after the
// other. Each session keeps what it was made with.
func (n *Node) watchTerms(ctx context.Context) {
	ticker := time.NewTicker(termsLook)
	defer ticker.Stop()
	var before, told []string
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		others := n.log.Disagreeing()
		if slices.Equal(others, before) && !slices.Equal(others, told) { // twice: an announcement may be on its way
			if told = others; len(others) > 0 {
				n.logger.Warn("other nodes have another value of this setting: give all nodes the same, and restart them",
					slog.String("here", n.config.terms()), slog.Any("nodes", others))
			}
		}
		before = others
	}
}
