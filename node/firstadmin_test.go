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

// logBuffer collects a node's log output.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

// await waits for a line that contains all the strings.
func (b *logBuffer) await(t *testing.T, texts ...string) {
	t.Helper()
	testutil.Eventually(t, "the log to contain "+strings.Join(texts, ", "), func() error { return b.has(texts...) })
}

// has checks for a line that contains all the strings.
func (b *logBuffer) has(texts ...string) error {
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

// Logins fail without explanation in a cluster without users, so the log says what to do.
func TestSeed_WarnsWithoutAdmin(t *testing.T) {
	t.Parallel()
	log := new(logBuffer)
	startCluster(t, 1, func(_ int, config *node.Config) {
		config.AdminPassword, config.Socket = "", "/run/operator.sock"
		config.Logger = slog.New(slog.NewTextHandler(log, nil))
	})
	log.await(t, "level=WARN", "no admin", "hydrastore user add admin --role admin --socket /run/operator.sock")
}
