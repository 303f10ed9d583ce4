package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
)

// Both Raft and the server add a node and a time to each line.
func TestRaftLogger_NoDuplicateKeys(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	log := newRaftLogger(t.Context(), slog.New(slog.NewJSONHandler(&out, nil)).With("node", "ours"), "raft")
	log.With("part", "theirs").Info("entering candidate state", "node", "theirs", "time", 3, "term", 4)
	for _, key := range []string{"node", "time", "part", "term", "raft_node", "raft_time", "raft_part"} {
		if got := strings.Count(out.String(), `"`+key+`":`); got != 1 {
			t.Errorf("%s is there %d times: %s", key, got, out.String())
		}
	}
}

// Library errors during shutdown concern connections that the node closed itself.
func TestRaftLogger_QuietDuringShutdown(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	nodeCtx, end := context.WithCancel(t.Context())
	log := newRaftLogger(nodeCtx, slog.New(slog.NewTextHandler(&out, nil)), "raft")
	log.Error("while it runs")
	end()
	log.Error("use of closed network connection")
	if got := out.String(); !strings.Contains(got, "while it runs") || strings.Contains(got, "closed") {
		t.Errorf("logged: %s", got)
	}
}
