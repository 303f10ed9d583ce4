package cluster

import (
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
	text := fmt.Sprintf(format, args...)
	n.mu.Lock()
	defer n.mu.Unlock()
	if text == n.text {
		return
	}
	n.text = text
	if text != "" {
		n.log.Info(text)
	}
}

func (n *notReadyReason) clear() { n.set("") }

func (n *notReadyReason) get() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.text
}
