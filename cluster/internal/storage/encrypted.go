package storage

import (
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

// encryptedLog is a raft.LogStore that encrypts the data of entries, and binds it to their index, term and type.
type encryptedLog struct {
	raft.LogStore
	keys encryption.Keyring
}

func entryAssociatedData(log *raft.Log) string {
	return fmt.Sprintf("raft entry %d %d %d", log.Index, log.Term, log.Type)
}

// GetLog implements raft.LogStore.
func (l encryptedLog) GetLog(index uint64, log *raft.Log) (err error) {
	if err := l.LogStore.GetLog(index, log); err != nil {
		return err
	}
	log.Index = index // authenticate the requested index: a misplaced entry carries its old one
	log.Data, err = l.keys.Open(log.Data, entryAssociatedData(log))
	return err
}

// StoreLog implements raft.LogStore.
func (l encryptedLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It leaves the caller's entries unchanged.
func (l encryptedLog) StoreLogs(logs []*raft.Log) error {
	sealed := make([]*raft.Log, len(logs))
	for i, log := range logs {
		sealed[i] = new(*log)
		sealed[i].Data = l.keys.Seal(log.Data, entryAssociatedData(log))
	}
	return l.LogStore.StoreLogs(sealed)
}

// encryptedSnapshots is a raft.SnapshotStore that encrypts snapshots, and binds them to their index and term. List
// reports sizes on disk.
type encryptedSnapshots struct {
	raft.SnapshotStore
	keys encryption.Keyring
}

func openSnapshotFiles(cfg Config) (encryptedSnapshots, error) {
	const retainAll = math.MaxInt // see snapshotStore.removeOlderSnapshots
	files, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, retainAll, newHCLogAdapter(cfg.Logger))
	if err != nil {
		return encryptedSnapshots{}, fmt.Errorf("open snapshots: %w", err)
	}
	return encryptedSnapshots{files, cfg.Keys}, nil
}

func snapshotAssociatedData(at logPosition) string {
	return fmt.Sprintf("raft snapshot %d %d\n", at.index, at.term)
}

// Create implements raft.SnapshotStore.
func (s encryptedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	file, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, transport)
	if err != nil {
		return nil, err
	}
	stream, err := s.keys.Encrypt(file, snapshotAssociatedData(logPosition{index, term}))
	if err != nil {
		return nil, errors.Join(err, file.Cancel())
	}
	return encryptedSink{file, stream}, nil
}

// Open implements raft.SnapshotStore. With keys, it reads the snapshot twice. The first pass authenticates all of it,
// and finds the size of the plaintext, which Raft announces to followers.
func (s encryptedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := s.open(id)
	if err != nil || s.keys.IsEmpty() {
		return meta, source, err
	}
	meta.Size, err = io.Copy(io.Discard, source)
	if err := errors.Join(err, source.Close()); err != nil {
		return nil, nil, err
	}
	_, source, err = s.open(id)
	return meta, source, err
}

func (s encryptedSnapshots) open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, file, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	plaintext, err := s.keys.Decrypt(file, snapshotAssociatedData(logPosition{meta.Index, meta.Term}))
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return meta, struct {
		io.Reader
		io.Closer
	}{plaintext, file}, nil
}

type encryptedSink struct {
	raft.SnapshotSink
	stream io.WriteCloser
}

func (s encryptedSink) Write(p []byte) (int, error) { return s.stream.Write(p) }

func (s encryptedSink) Close() error {
	if err := s.stream.Close(); err != nil {
		return errors.Join(err, s.Cancel())
	}
	return s.SnapshotSink.Close()
}
