package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
)

// notReadyReason holds the message that tells an operator what a node is waiting for, or why it cannot continue. Each
// new message is logged once.
type notReadyReason struct {
	log *slog.Logger

	mu   sync.Mutex
	text string
}

func (n *notReadyReason) set(format string, args ...any) {
	n.update(slog.LevelInfo, fmt.Sprintf(format, args...))
}

// warn is set for a reason that lasts until an operator acts.
func (n *notReadyReason) warn(format string, args ...any) {
	n.update(slog.LevelWarn, fmt.Sprintf(format, args...))
}

func (n *notReadyReason) update(level slog.Level, text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if text == n.text {
		return
	}
	n.text = text
	if text != "" {
		n.log.Log(context.Background(), level, text)
	}
}

func (n *notReadyReason) clear() { n.set("") }

func (n *notReadyReason) get() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.text
}
