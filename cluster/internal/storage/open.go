package storage

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// Contents of a data directory.
const (
	boltFile     = "raft.db"
	walDir       = "wal"
	snapshotsDir = "snapshots" // fixed by raft.FileSnapshotStore
)

const (
	// lockTimeout is how long Open waits for another process to release the directory, since a restart may overlap
	// briefly.
	lockTimeout = 2 * time.Second
	// initialMmapBytes is the address space reserved for raft.db at start. Reads block whenever the file outgrows the
	// mapping.
	initialMmapBytes = 256 << 20
)

// Errors of Open. Test with errors.Is.
var (
	// ErrInUse means that another process has the data directory open.
	ErrInUse = errors.New("another process uses this data directory")
	// ErrLogKindMismatch means that the data directory holds a log of the other kind.
	ErrLogKindMismatch = errors.New("the data directory holds a log of another kind")
)

// backendStores holds the underlying HashiCorp stores, before this package wraps them.
type backendStores struct {
	log    raft.LogStore
	stable raft.StableStore
	close  []io.Closer
}

func (b *backendStores) Close() error {
	var errs []error
	for _, c := range b.close {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}

func openBackendStores(cfg Config) (_ *backendStores, err error) {
	bolt, err := openBolt(cfg)
	if err != nil {
		return nil, err
	}
	b := &backendStores{log: bolt, stable: bolt, close: []io.Closer{bolt}}
	defer func() {
		if err != nil {
			_ = b.Close()
		}
	}()
	_, last, err := logBounds(bolt) // also checks the format, before a recovery step can delete anything
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", filepath.Join(cfg.Dir, boltFile), err)
	}
	if cfg.LogStore == LogStoreBoltDB {
		return b, checkNoWAL(cfg)
	}
	if last > 0 {
		return nil, logStoreKindMismatchError(cfg, LogStoreBoltDB)
	}
	log, err := openWAL(cfg)
	if err != nil {
		return nil, err
	}
	b.log = walLog{log}
	b.close = append([]io.Closer{log}, b.close...)
	return b, nil
}

// openBolt opens raft.db, which also locks the data directory. It performs a write, so that a node with an unwritable
// disk fails before any election.
func openBolt(cfg Config) (*boltStore, error) {
	path := filepath.Join(cfg.Dir, boltFile)
	store, err := raftboltdb.New(raftboltdb.Options{
		Path:                    path,
		MsgpackUseNewTimeFormat: true,
		BoltOptions: &bbolt.Options{
			Timeout:         lockTimeout,
			NoFreelistSync:  true, // rebuild the freelist at start instead of writing it on each append
			FreelistType:    bbolt.FreelistMapType,
			InitialMmapSize: initialMmapBytes,
		},
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, dirInUseError(path)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return newBoltStore(store, path), nil
}

func dirInUseError(path string) error {
	return fmt.Errorf("open %s: %w: stop it, or give this node its own data directory", path, ErrInUse)
}

func openWAL(cfg Config) (*wal.WAL, error) {
	path := filepath.Join(cfg.Dir, walDir)
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("create the log directory: %w", err)
	}
	if err := repairWAL(path); err != nil {
		return nil, fmt.Errorf("repair log in %s: %w", path, err)
	}
	segments := segment.NewFiler(path, walFiles{fs.New(), cfg.measureFreeBytes})
	log, err := wal.Open(path,
		wal.WithLogger(newHCLogAdapter(cfg.Logger)), wal.WithSegmentSize(cfg.SegmentBytes), wal.WithSegmentFiler(segments))
	if err != nil {
		return nil, fmt.Errorf("open log in %s: %w", path, err)
	}
	return log, nil
}

// checkNoWAL returns an error if the directory has a write-ahead log with entries.
func checkNoWAL(cfg Config) error {
	files, err := os.ReadDir(filepath.Join(cfg.Dir, walDir))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("check for a log of another kind: %w", err)
	}
	if len(files) == 0 {
		return nil
	}
	log, err := openWAL(cfg)
	if err != nil {
		return fmt.Errorf("inspect the log of another kind: %w", err)
	}
	last, err := log.LastIndex()
	if err := errors.Join(err, log.Close()); err != nil {
		return fmt.Errorf("inspect the log of another kind: %w", err)
	}
	if last > 0 {
		return logStoreKindMismatchError(cfg, LogStoreWAL)
	}
	return nil
}

func logStoreKindMismatchError(cfg Config, found string) error {
	return fmt.Errorf(
		"open log in %s as %s: %w (%s): set the log store to %s, or let the node rejoin with an empty directory",
		cfg.Dir,
		cfg.LogStore,
		ErrLogKindMismatch,
		found,
		found,
	)
}

// prepareDir creates the data and snapshot directories with mode 0700. raft.FileSnapshotStore would make the latter
// world-readable.
func prepareDir(dir string) error {
	if err := os.MkdirAll(filepath.Join(dir, snapshotsDir), 0o700); err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}
	for _, path := range []string{dir, filepath.Dir(filepath.Clean(dir))} {
		if err := syncDir(path); err != nil {
			return fmt.Errorf("sync data directory: %w", err)
		}
	}
	return nil
}

// newHCLogAdapter forwards the warnings of a HashiCorp library to logger.
func newHCLogAdapter(logger *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, DisableTime: true, Output: logLineWriter{logger}})
}

type logLineWriter struct{ logger *slog.Logger }

func (l logLineWriter) Write(line []byte) (int, error) {
	l.logger.Warn("storage library", "message", strings.TrimSpace(string(line)))
	return len(line), nil
}
