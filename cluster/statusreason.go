package cluster

import (
	"fmt"
	"log/slog"
	"sync"
)

// statusReason holds the message that tells an operator what a node is waiting for, or why it cannot continue. Each new
// message is logged once.
type statusReason struct {
	log *slog.Logger

	mu   sync.Mutex
	text string
}

func (n *statusReason) set(format string, args ...any) {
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

func (n *statusReason) clear() { n.set("") }

func (n *statusReason) get() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.text
}
