//go:build integration

package redis_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func TestCommands_CoverRedis(t *testing.T) {
	t.Parallel()
	reference := &fixture{t: t, address: redistest.StartReference(t)}
	replies, err := keyspacetest.NewClient(reference.dial()).Do([]string{"COMMAND", "LIST"})
	if err != nil || len(replies[0].Elems) == 0 {
		t.Fatalf("COMMAND LIST: got %v, %v", replies, err)
	}
	h := start(t)
	for _, name := range replies[0].Elems {
		w := h.open()
		if got := w.do(strings.Split(name.Str, "|")...); strings.HasPrefix(got, "-ERR unknown") {
			t.Errorf("%s: got %s, want UNSUPPORTED", name.Str, got)
		}
		w.Close()
	}
}
