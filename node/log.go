package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/node/raftlog"
	"github.com/hydrastore/hydrastore/node/service"
	"github.com/hydrastore/hydrastore/node/storelog"
)

// maxAhead is how far a server's clock may be ahead of the others' where the store has none.
const maxAhead = 10 * time.Second

// replicated is the log that a node follows, as the node needs it.
type replicated interface {
	service.Log
	service.Cluster
	NodeID() string
	PeerAddress() string
	Term() uint64
	Ready() error          // why requests should go to other nodes now
	Disagreeing() []string // names of other living servers whose terms are not this one's
	Awaits(term uint64, origin string, incarnation uint64) bool
	Collectors() []prometheus.Collector
	Start(context.Context) error
	Close(context.Context) error
}

// openLog opens the log that the configuration chooses.
func (n *Node) openLog() error {
	if n.config.Store != nil {
		if err := os.MkdirAll(n.config.Cluster.Dir, 0o700); err != nil {
			return fmt.Errorf("make the data folder: %w", err)
		}
		id, err := serverID(n.config.Cluster.Dir)
		if err != nil {
			return fmt.Errorf("read or write this server's id: %w", err)
		}
		c := n.config.storelog()
		c.ID = id
		n.log = stored{storelog.New(c, n.fsm, n.storeHooks()), n.config.Store}
		return nil
	}
	n.raft = raftlog.New(n.config.raftlog())
	n.log = n.raft
	return n.raft.Open(n.fsm, n.hooks())
}

// serverID reads the id of a server over a store from its data folder, or draws one. Sessions can belong to the server,
// so it keeps the id over restarts.
func serverID(dir string) (string, error) {
	path := filepath.Join(dir, "server.id")
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if id := strings.TrimSpace(string(text)); id != "" {
		return id, nil
	}
	id := strings.ToLower(rand.Text())
	return id, os.WriteFile(path, []byte(id+"\n"), 0o600)
}

// stored is a log over a store that belongs to the node.
type stored struct {
	*storelog.Log
	store storelog.Store
}

// PeerAddress is "": the servers of a store do not talk to one another.
func (stored) PeerAddress() string { return "" }

// Term is 0: there are no leaders.
func (stored) Term() uint64 { return 0 }

// Close closes the store, too.
func (s stored) Close(ctx context.Context) error {
	err := s.Log.Close(ctx)
	if c, ok := s.store.(io.Closer); ok {
		err = errors.Join(err, c.Close())
	}
	return err
}

// storelog gives what a log over a store needs of c.
func (c Config) storelog() storelog.Config {
	s := storelog.DefaultConfig()
	s.Store, s.Name, s.APIAddress, s.Version = c.Store, c.Cluster.Name, c.Cluster.APIAddress, c.Version
	s.Terms, s.Keys = c.terms(), c.Cluster.EncryptionKeys
	s.Limits, s.WaitingReads, s.RequestTimeout = c.raftlog().Limits.Limits, c.Limits.WaitingReads, c.RequestTimeout
	s.Monotonic, s.Logger, s.Fatal = c.Clock.Monotonic, c.Logger, c.Fatal
	s.Sweep = cmp.Or(c.StoreSweep, s.Sweep)
	if c.StoreClocks {
		s.MaxAhead = maxAhead
	}
	return s
}

// storeHooks are those of a log over a store. No server leads: each writes first values that are missing.
func (n *Node) storeHooks() storelog.Hooks {
	h := n.hooks()
	return storelog.Hooks{Applied: h.Applied, Restored: h.Restored, Seed: h.Leading, Snapshot: h.Snapshot}
}
