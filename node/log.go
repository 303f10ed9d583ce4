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

	"github.com/hydrastore/hydrastore/node/admin"
	"github.com/hydrastore/hydrastore/node/raftlog"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/wiring"
)

// maxClockSkew is how far a server's clock may be ahead of the others if the store has no clock.
const maxClockSkew = 10 * time.Second

// replicatedLog is the part of a log that a node uses.
type replicatedLog interface {
	wiring.Log
	admin.Cluster
	NodeID() string
	PeerAddress() string
	Term() uint64
	Ready() error                 // non-nil if requests should go to other nodes
	SettingsMismatches() []string // names of live servers with different shared settings
	NeedsResults(term uint64, origin string, incarnation uint64) bool
	Collectors() []prometheus.Collector
	Start(context.Context) error
	Close(context.Context) error
}

// openReplicatedLog opens the configured log.
func (n *Node) openReplicatedLog() error {
	if n.config.Store != nil {
		if err := os.MkdirAll(n.config.Cluster.Dir, 0o700); err != nil {
			return fmt.Errorf("create the data directory: %w", err)
		}
		id, err := loadServerID(n.config.Cluster.Dir)
		if err != nil {
			return fmt.Errorf("read or write this server's id: %w", err)
		}
		c := n.config.storeLogConfig()
		c.ID, c.MarkerFile = id, filepath.Join(n.config.Cluster.Dir, "store.used")
		n.log = externalStoreLog{storelog.New(c, n.fsm, n.storeLogHooks()), n.config.Store}
		return nil
	}
	n.raft = raftlog.New(n.config.raftLogConfig())
	n.log = n.raft
	return n.raft.Open(n.fsm, n.raftLogHooks())
}

// loadServerID reads a store-backed server's id from its data directory, or generates one. The id must survive restarts
// because sessions can be node-local.
func loadServerID(dir string) (string, error) {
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

// externalStoreLog is a storelog.Log that owns its store.
type externalStoreLog struct {
	*storelog.Log
	store storelog.Store
}

// PeerAddress returns "": servers that share a store do not connect to each other.
func (externalStoreLog) PeerAddress() string { return "" }

// Term returns 0: there is no leader.
func (externalStoreLog) Term() uint64 { return 0 }

// Close closes the store, too.
func (s externalStoreLog) Close(ctx context.Context) error {
	err := s.Log.Close(ctx)
	if c, ok := s.store.(io.Closer); ok {
		err = errors.Join(err, c.Close())
	}
	return err
}

// storeLogConfig derives the configuration of a store-backed log.
func (c Config) storeLogConfig() storelog.Config {
	s := storelog.DefaultConfig()
	s.Store = c.Store
	s.Name = c.Cluster.Name
	s.APIAddress = c.Cluster.APIAddress
	s.Version = c.Version
	s.SentinelAddress = c.Cluster.SentinelAddress
	s.SharedSettings, s.Keys = c.formatClusterWideSettings(), c.Cluster.EncryptionKeys
	s.Limits = c.raftLogConfig().Limits.Limits
	s.RequestTimeout = c.RequestTimeout
	s.Monotonic = c.Clock.Monotonic
	s.Logger = c.Logger
	s.Fatal = c.Fatal
	s.SpoolDir = c.Cluster.Dir
	s.Sweep = cmp.Or(c.StoreSweep, s.Sweep)
	if c.StoreClocks {
		s.MaxAhead = maxClockSkew
	}
	return s
}

// storeLogHooks returns the hooks for a log in an external store. Such a log has no leader, so every server runs the
// Seed hook, which creates the initial policies and admin.
func (n *Node) storeLogHooks() storelog.Hooks {
	h := n.raftLogHooks()
	return storelog.Hooks{Applied: h.Applied, Restored: h.Restored, Seed: h.Leading, Snapshot: h.Snapshot}
}
