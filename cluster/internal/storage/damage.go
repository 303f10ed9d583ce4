package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"
)

// A stored snapshot is read only when a follower or a restart needs it. While the node runs, its memory is sound, so a
// damaged snapshot is marked and the trigger asks for a new one. At startup, only the log can stand in for it.

// ErrDamaged means that the data directory has lost data that the node has acknowledged. The node must not start.
var ErrDamaged = errors.New("the data directory is damaged")

// NewDamagedError returns an ErrDamaged that tells the operator how to replace the node.
func NewDamagedError(dir string, cause error) error {
	return fmt.Errorf("%w: %w. Check the disk, then move %s away and start the node with an empty data directory: it "+
		"rejoins and copies the data from the other nodes. If there are none, restore a backup", ErrDamaged, cause, dir)
}

// snapshotName is the name of a snapshot's directory, which repeats the position in its metadata.
type snapshotName struct {
	id        string
	at        logPosition
	createdMS int64
}

// parseSnapshotName parses an id of raft.FileSnapshotStore: the term, the index and the start time.
func parseSnapshotName(id string) (name snapshotName, ok bool) {
	name.id = id
	_, err := fmt.Sscanf(id, "%d-%d-%d", &name.at.term, &name.at.index, &name.createdMS)
	return name, err == nil && !strings.HasSuffix(id, tmpSuffix)
}

// storedSnapshots returns the finished snapshots, newest first. Unlike List, it includes those with damaged metadata.
func (s *snapshotStore) storedSnapshots() ([]snapshotName, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var names []snapshotName
	for _, entry := range entries {
		if name, ok := parseSnapshotName(entry.Name()); ok {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b snapshotName) int {
		return cmp.Or(cmp.Compare(b.at.term, a.at.term), cmp.Compare(b.at.index, a.at.index), cmp.Compare(b.id, a.id))
	})
	return names, nil
}

// verify reads a snapshot, and checks its checksum and its metadata. It does not decrypt it.
func (s *snapshotStore) verify(name snapshotName) error {
	meta, file, err := s.files.Open(name.id)
	if err != nil {
		return fmt.Errorf("read snapshot %s: %w", name.id, err)
	}
	_ = file.Close() // it was only read
	if meta.ID != name.id || (logPosition{meta.Index, meta.Term}) != name.at {
		return fmt.Errorf("read snapshot %s: its metadata describes another snapshot", name.id)
	}
	return nil
}

// verifyNewest verifies the newest snapshot, if there is one, and marks it if it is damaged.
func (s *snapshotStore) verifyNewest() {
	if name, exists := s.newestSnapshot(); exists {
		s.markIfDamaged(name.id, s.verify(name))
	}
}

// List implements raft.SnapshotStore. raft.FileSnapshotStore omits a snapshot whose metadata is damaged.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	newest, exists := s.newestSnapshot()
	list, err := s.SnapshotStore.List()
	isNewest := func(meta *raft.SnapshotMeta) bool { return meta.ID == newest.id }
	if err == nil && exists && !slices.ContainsFunc(list, isNewest) {
		s.markIfDamaged(newest.id, errors.New("its metadata is missing or unreadable"))
	}
	return list, err
}

// markIfDamaged requests a new snapshot if reading the newest one has failed with readErr.
func (s *snapshotStore) markIfDamaged(id string, readErr error) {
	if readErr == nil {
		return
	}
	s.newestMu.Lock()
	defer s.newestMu.Unlock()
	if id != s.newest.id || s.trigger.IsNewestSnapshotDamaged() {
		return
	}
	s.trigger.recordDamage()
	s.stats.recordDamagedSnapshot()
	s.logger.Error("the newest snapshot is damaged; replacing it from memory; check the disk",
		"dir", s.dir, "snapshot", id, "error", readErr)
}

// removeDamagedSnapshots runs at startup. It removes damaged snapshots if an older one and the log hold the same data,
// and otherwise returns ErrDamaged. Raft would fall back on the older one regardless, and then panic or lose entries.
func (s *snapshotStore) removeDamagedSnapshots() error {
	names, err := s.storedSnapshots()
	if err != nil {
		return err
	}
	var (
		damaged []snapshotName
		cause   error
		sound   logPosition // of the newest sound snapshot; zero = none
	)
	for _, name := range names {
		err := s.verify(name)
		if err == nil {
			sound = name.at
			break
		}
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EMFILE) {
			return err // the snapshot may be sound
		}
		damaged = append(damaged, name)
		cause = cmp.Or(cause, err)
	}
	if len(damaged) == 0 {
		return nil
	}
	if !s.logConnects(sound, damaged[0].at) {
		return NewDamagedError(filepath.Dir(s.dir), cause)
	}
	s.stats.recordDamagedSnapshot()
	s.logger.Error("the newest snapshot is damaged; replaying the log instead; check the disk",
		"dir", s.dir, "error", cause)
	return s.remove(damaged)
}

// logConnects reports whether the log holds all entries after from, up to and including to.
func (s *snapshotStore) logConnects(from, to logPosition) bool {
	if from == to {
		return true
	}
	var next, last raft.Log
	err := errors.Join(s.log.GetLog(from.index+1, &next), s.log.GetLog(to.index, &last))
	return err == nil && last.Term == to.term
}
