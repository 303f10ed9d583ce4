package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

// The kinds of log store.
const (
	LogStoreBoltDB = "boltdb" // raft-boltdb: a B+tree in raft.db, two fsyncs per append
	LogStoreWAL    = "wal"    // raft-wal: segment files in the directory wal, one fsync per append
)

// Config specifies where and how a node stores its log, vote and snapshots. A zero field selects its default.
type Config struct {
	// Dir is the data directory, created with mode 0700 if missing. Only one process may use it at a time.
	Dir string
	// LogStore is the kind of log: LogStoreBoltDB (default) or LogStoreWAL. The vote is always in raft.db. A directory
	// with a log of one kind cannot be opened as the other.
	LogStore string
	// Keys encrypt the log and the snapshots; default: no encryption. Open re-encrypts data that uses a previous key.
	Keys encryption.Keyring
	// KeepKey stops Open from re-encrypting data that uses a previous key. The caller must not write to the store.
	KeepKey bool
	// WriteTimeout is how long a log or vote write may take before the disk counts as failed. Higher values keep a leader
	// with a hung disk longer; lower values stop nodes whose disks are merely slow. Default 10 s.
	WriteTimeout time.Duration
	// SnapshotRetain is how many snapshots are kept; default 2: the newest and one to fall back on.
	SnapshotRetain int
	// SnapshotBytes and SnapshotCommands are the log growth at which SnapshotTrigger asks for a snapshot. Lower values
	// give faster starts and a shorter log, but write more snapshots. Defaults 64 MiB and 1,000,000.
	SnapshotBytes, SnapshotCommands uint64
	// TrailingBytes is roughly how much log is retained before a snapshot, for lagging members. With lower values they
	// need a full snapshot sooner. Default 32 MiB.
	TrailingBytes uint64
	// DiskBytes limits the log that is retained beyond TrailingBytes. Default: the size of Dir's file system.
	DiskBytes uint64
	// SegmentBytes is the size of a LogStoreWAL segment file, which is preallocated. Default 64 MiB.
	SegmentBytes int
	// Fatal is called once, when a log or vote write fails. It must end the process; until then the store rejects every
	// write, so raft cannot continue. It may be called on any goroutine, including raft's main loop, and must not wait for
	// raft. Required.
	Fatal func(error)
	// Logger receives the messages of the underlying libraries. Default: discard.
	Logger *slog.Logger
	// Faults is for tests; default: none.
	Faults FaultInjector
	// FreeBytes replaces the measurement of the free disk space in tests.
	FreeBytes func() uint64
}

// withDefaults fills in the defaults and checks the rest.
func (c Config) withDefaults() (Config, error) {
	if c.Dir == "" {
		return c, errors.New("the data directory is not set")
	}
	if c.Fatal == nil {
		return c, errors.New("storage.Config.Fatal is required: a node must stop when its disk fails")
	}
	if c.LogStore == "" {
		c.LogStore = LogStoreBoltDB
	}
	if c.LogStore != LogStoreBoltDB && c.LogStore != LogStoreWAL {
		return c, fmt.Errorf("unknown log store %q: use %q or %q", c.LogStore, LogStoreBoltDB, LogStoreWAL)
	}
	if c.WriteTimeout < 0 || c.SnapshotRetain < 0 || c.SegmentBytes < 0 {
		return c, errors.New("write timeout, snapshots to retain and segment size must not be negative")
	}
	setDefault(&c.WriteTimeout, 10*time.Second)
	setDefault(&c.SnapshotRetain, 2)
	setDefault(&c.SnapshotBytes, 64<<20)
	setDefault(&c.SnapshotCommands, 1_000_000)
	setDefault(&c.TrailingBytes, 32<<20)
	setDefault(&c.SegmentBytes, 64<<20)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Faults == nil {
		c.Faults = noFaults{}
	}
	return c, nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
