package node_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

func TestDefragBacklog_RejectsOnlyWritesOfItsCause(t *testing.T) {
	t.Parallel()
	var gapBytes atomic.Int64
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.MemoryBytes, config.HeapGapBytes = 256<<20, gapBytes.Load
	})
	shop, blog := c.namedApplication(t, "shop")(0), c.namedApplication(t, "blog")(0)
	run := func(k contract.Keyspace, name string, args ...string) error {
		r := k.Exec(t.Context(), []contract.Transaction{{Commands: []contract.Command{{Name: name, Args: args}}}})[0]
		if r.Err == nil && r.Replies[0].Kind == keyspace.KindError {
			return errors.New(r.Replies[0].Str)
		}
		return r.Err
	}
	for range 10 { // a pass over these takes several entries
		if err := run(shop, "rpush", make([]string, 20_000)...); err != nil {
			t.Fatal(err)
		}
	}

	gapBytes.Store(80 << 20)
	testutil.Eventually(t, "a rejected write", func() error {
		for range 20 {
			err := run(shop, "setrange", "k", "1000000", "x")
			if session.CodeOf(err) == session.CodeOverloaded {
				return nil
			}
			if err := errors.Join(err, run(shop, "del", "k")); err != nil {
				t.Fatal(err)
			}
		}
		return errors.New("all writes succeeded")
	})
	if err := errors.Join(run(shop, "del", ""), run(shop, "get", "k"), run(blog, "set", "k", "1")); err != nil {
		t.Errorf("a deletion, a read and another application's write: %v", err)
	}

	want := c.nodes[0].StateIndex() + 10
	testutil.Eventually(t, "entries without any client", func() error {
		if got := c.nodes[0].StateIndex(); got < want {
			return fmt.Errorf("the index is %d, want %d", got, want)
		}
		return nil
	})
	gapBytes.Store(0)
	testutil.Eventually(t, "a write", func() error { return run(shop, "set", "k", "1") })
}
