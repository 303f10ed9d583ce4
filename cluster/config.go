package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

// Fixed limits. Change them only on the basis of a measurement.
const (
	// MaxEntryBytes limits the data of one proposal. Larger entries delay heartbeats on the replication stream.
	MaxEntryBytes = 512 << 10
	// MaxSharedSettingsBytes limits Config.SharedSettings.
	MaxSharedSettingsBytes = 256
	// MaxNameBytes limits a node's name.
	MaxNameBytes = 128
	// MaxBootstrapExpect limits the initial size of a cluster.
	MaxBootstrapExpect = 9
	// maxAppendEntries limits the entries that Raft reads at once, whatever their size. The transport adds small ones.
	maxAppendEntries = 64
	// maxRemovedIDs is how many ids of removed nodes the cluster retains. The oldest are dropped first.
	maxRemovedIDs = 1024
)

// Config configures a node. Start from DefaultConfig. Open copies it, so later changes have no effect.
type Config struct {
	// Dir is the directory for this node's identity, log and snapshots. It is created if missing and must not be shared.
	Dir string

	// Standalone makes this node a permanent single-node cluster: it opens no port, needs no gossip key, and no node can
	// join. A data directory can switch between standalone mode and a regular single-node cluster. Default false.
	Standalone bool

	// Name is the node's human-readable name, unique in the cluster. Default: the node id.
	Name string

	// ClusterName appears in certificates (node.<ClusterName>) and is compared during bootstrap and join, so that nodes of
	// differently named clusters never mix. Default "hydrastore".
	ClusterName string

	// APIAddress is the client address announced to the other members. This package does not listen on it.
	APIAddress string
	// SentinelAddress is the Redis Sentinel port announced to the other members; "" = none.
	SentinelAddress string

	// FormatLevel is the highest format level that this node's software
	// supports; announced to the other members.
	FormatLevel uint32

	// SharedSettings describes the application settings that must match on all members, in at most MaxSharedSettingsBytes.
	// It is announced to the other members. A joining node whose value differs from the leader's is rejected and calls
	// Fatal with ErrSettingsMismatch. If a member restarts with a different value, the application decides what to do.
	// Default: none.
	SharedSettings string

	// PeerListen is the host:port for Raft and peer RPC. Port 0 picks a free port. Default "127.0.0.1:8701".
	PeerListen string

	// PeerListener is a TCP listener that is already bound to PeerListen, for nodes that must know each other's free
	// ports before they start. Shutdown closes it; after a failed New, the caller does. Default: the node opens the port.
	PeerListener net.Listener

	// PeerAdvertise is the host:port at which other members reach this node. Default: the bound PeerListen address.
	PeerAdvertise string

	// GossipListen is the host:port for gossip (TCP and UDP). Port 0 picks a free port. Default "127.0.0.1:8702".
	GossipListen string

	// GossipAdvertise is the host:port at which gossip reaches this node. Default: the bound GossipListen address.
	GossipAdvertise string

	// GossipKeys is the gossip keyring (16, 24 or 32 bytes per key): the first key encrypts, all keys decrypt. Without TLS
	// the first key also authenticates peers on the peer port. It must be the same on all nodes. Default: the file
	// gossip.keys in Dir, which a single node generates.
	GossipKeys [][]byte

	// Join lists the peer addresses to probe while this node belongs to no cluster. A host name stands for all its
	// addresses, and a new cluster forms only when all of them respond. Join may include this node's address. It may be
	// empty if other nodes list this one or invite it (Cluster.AddMember).
	Join []string

	// BootstrapExpect is the initial size of a new cluster, and the number of voters below which no node is removed. It
	// must be the same on all nodes. 1 forms a single-node cluster unless an address in Join belongs to a cluster; 0 only
	// joins and never forms one. Default 1.
	BootstrapExpect int

	// LeaveOnShutdown makes Shutdown take this node out of the configuration, unless fewer than three voters would remain
	// or the whole cluster is stopping. The node rejoins with its id and data at its next start. Default false.
	LeaveOnShutdown bool

	// TLS holds the operator's certificates for authenticating peers. If nil, peers authenticate with the gossip key. Peer
	// traffic is encrypted either way.
	TLS *TLSFiles

	// ElectionTimeout is how long a follower waits without leader contact before it starts an election. The heartbeat and
	// lease timeouts equal it. Lower values recover faster from a dead leader (500 ms: 1.5 s at the 95th percentile), but
	// pauses (garbage collection, disk flushes, overload) trigger more elections. Default 500 ms.
	ElectionTimeout time.Duration

	// CommitTimeout is how often an idle leader repeats its commit index. Followers are notified of each commit
	// immediately (transport.NotifyCommit); this is the fallback if that message is lost. Lower values send more messages
	// when idle. Default 50 ms.
	CommitTimeout time.Duration

	// EnqueueTimeout limits how long Propose waits when Raft's queue is full. Default 1 s.
	EnqueueTimeout time.Duration

	// LogStore selects the log store: "boltdb" or "wal". Default "boltdb".
	LogStore string
	// EncryptionKeys encrypt the log and the snapshots on this node's disk. Default: no encryption.
	EncryptionKeys encryption.Keyring

	// WriteTimeout is how long one log write may take before this node calls Fatal, so that a node with a hung disk cannot
	// stay leader. Default 10 s.
	WriteTimeout time.Duration

	// SnapshotBytes and SnapshotCommands trigger a snapshot when the log has grown by either amount since the last one.
	// CountCommandsTowardSnapshot counts the commands. Lower values speed up start and catch-up but write more. Defaults
	// 64 MiB and 1,000,000.
	SnapshotBytes    uint64
	SnapshotCommands uint64

	// SnapshotRetain is how many snapshots are kept. Default 2.
	SnapshotRetain int

	// SnapshotVerifyInterval is how often the newest snapshot is read to check its checksum. A damaged one is replaced
	// from memory. Default 10 min.
	SnapshotVerifyInterval time.Duration

	// TrailingBytes is how much log is retained before a snapshot, so that a briefly disconnected follower can catch up
	// without one. For a follower that lacks more, the leader retains up to 16 times as much, or an eighth of the disk
	// if that is less. Default 32 MiB.
	TrailingBytes uint64

	// DiskBytes is the size of this node's disk. It limits the trailing log, and package node derives the budget for data
	// from it. Default 0: the size of Dir's file system when the node starts.
	DiskBytes int64

	// PromoteAfter is how long a new node must stay healthy before it becomes a voter. Default 5 s.
	PromoteAfter time.Duration

	// DeadAfter is how long a member must be unreachable before it is removed, provided that quorum and at least
	// BootstrapExpect voters remain. 0 disables removal. Default 72 h.
	DeadAfter time.Duration

	// Fatal is called at most once, from any goroutine, when this node cannot continue: the state machine failed, the disk
	// failed or hung, or Raft is stuck. The process must exit; until then nothing is applied or proposed. Required.
	Fatal func(error)

	// HasQueuedEntries reports whether the application, on the leader, has entries that it has not proposed yet. A leader
	// that then applies nothing is stalled, and yields. It must not block or take locks. It may be nil.
	HasQueuedEntries func() bool

	// Logger receives operational messages. Default: slog.Default().
	Logger *slog.Logger

	// Faults injects faults in tests. It may be nil.
	Faults *FaultInjectionHooks
}

// DefaultConfig returns the defaults documented in Config.
func DefaultConfig() Config {
	return Config{
		ClusterName:            "hydrastore",
		PeerListen:             "127.0.0.1:8701",
		GossipListen:           "127.0.0.1:8702",
		BootstrapExpect:        1,
		ElectionTimeout:        500 * time.Millisecond,
		CommitTimeout:          50 * time.Millisecond,
		EnqueueTimeout:         time.Second,
		LogStore:               storage.LogStoreBoltDB,
		WriteTimeout:           10 * time.Second,
		SnapshotBytes:          64 << 20,
		SnapshotCommands:       1_000_000,
		SnapshotRetain:         2,
		SnapshotVerifyInterval: 10 * time.Minute,
		TrailingBytes:          32 << 20,
		PromoteAfter:           5 * time.Second,
		DeadAfter:              72 * time.Hour,
	}
}

// Validate returns one joined error that lists every invalid setting.
func (c Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if c.Dir == "" {
		bad("data directory: must be set")
	}
	if c.Fatal == nil {
		bad("fatal handler: must be set")
	}
	if len(c.Name) > MaxNameBytes {
		bad("node name: %d bytes, at most %d", len(c.Name), MaxNameBytes)
	}
	if len(c.SharedSettings) > MaxSharedSettingsBytes {
		bad("shared settings: %d bytes, at most %d", len(c.SharedSettings), MaxSharedSettingsBytes)
	}
	if c.ClusterName == "" || len(c.ClusterName) > MaxNameBytes {
		bad("cluster name: must have 1 to %d bytes", MaxNameBytes)
	}
	if c.BootstrapExpect < 0 || c.BootstrapExpect > MaxBootstrapExpect {
		bad("bootstrap_expect: %d, must be 0 to %d", c.BootstrapExpect, MaxBootstrapExpect)
	}
	if c.Standalone && (len(c.Join) > 0 || c.BootstrapExpect != 1) {
		bad("a standalone node has no peers: leave join empty and bootstrap_expect 1")
	}
	if c.LogStore != storage.LogStoreBoltDB && c.LogStore != storage.LogStoreWAL {
		bad("log store %q: must be %s or %s", c.LogStore, storage.LogStoreBoltDB, storage.LogStoreWAL)
	}
	for i, key := range c.GossipKeys {
		if err := gossip.ValidateKey(key); err != nil {
			bad("gossip key %d: %w", i+1, err)
		}
	}
	c.validateAddresses(bad)
	c.validateDurations(bad)
	return errors.Join(errs...)
}

func (c Config) validateAddresses(report func(string, ...any)) {
	for _, a := range []struct {
		what, addr string
		optional   bool
	}{
		{"peer listen address", c.PeerListen, c.Standalone},
		{"peer advertised address", c.PeerAdvertise, true},
		{"gossip listen address", c.GossipListen, c.Standalone},
		{"gossip advertised address", c.GossipAdvertise, true},
		{"announced API address", c.APIAddress, true},
		{"announced Sentinel address", c.SentinelAddress, true},
	} {
		if a.addr == "" && a.optional {
			continue
		}
		if _, _, err := net.SplitHostPort(a.addr); err != nil {
			report("%s %q: must be host:port", a.what, a.addr)
		}
	}
	for _, addr := range c.Join {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			report("join address %q: must be host:port", addr)
		}
	}
}

func (c Config) validateDurations(report func(string, ...any)) {
	for _, d := range []struct {
		what       string
		value, min time.Duration
	}{
		{"election timeout", c.ElectionTimeout, 20 * time.Millisecond},
		{"commit timeout", c.CommitTimeout, time.Millisecond},
		{"enqueue timeout", c.EnqueueTimeout, time.Millisecond},
		{"write timeout", c.WriteTimeout, 100 * time.Millisecond},
		{"promotion stabilization time", c.PromoteAfter, 0},
		{"dead_after", c.DeadAfter, 0},
	} {
		if d.value < d.min {
			report("%s: %v, at least %v", d.what, d.value, d.min)
		}
	}
	if c.SnapshotBytes == 0 || c.SnapshotCommands == 0 {
		report("snapshot thresholds: must be positive")
	}
	if c.SnapshotVerifyInterval <= 0 {
		report("snapshot verification interval: must be positive")
	}
	if c.SnapshotRetain < 1 {
		report("snapshots kept: %d, at least 1", c.SnapshotRetain)
	}
}
