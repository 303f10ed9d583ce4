package node_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
)

// logBook keeps what a node logs.
type logBook struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBook) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

// says waits for a line that holds all of the texts.
func (b *logBook) says(t *testing.T, texts ...string) {
	t.Helper()
	testutil.Eventually(t, "the log to say "+strings.Join(texts, ", "), func() error { return b.has(texts...) })
}

// has looks for a line that holds all of the texts.
func (b *logBook) has(texts ...string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for line := range strings.Lines(b.text.String()) {
		all := true
		for _, text := range texts {
			all = all && strings.Contains(line, text)
		}
		if all {
			return nil
		}
	}
	return fmt.Errorf("the log has no such line:\n%s", b.text.String())
}

// Log-ins just fail in a cluster without users. The log says what to do.
func TestAClusterWithoutAnAdminSaysHowToMakeOne(t *testing.T) {
	t.Parallel()
	log := new(logBook)
	startTrio(t, 1, func(_ int, config *node.Config) {
		config.AdminPassword, config.Socket = "", "/run/operator.sock"
		config.Logger = slog.New(slog.NewTextHandler(log, nil))
	})
	log.says(t, "level=WARN", "no admin", "hydrastore user add admin --role admin --socket /run/operator.sock")
}
