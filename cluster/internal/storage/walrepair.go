package storage

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// repairWAL completes the recovery of raft-wal v0.4.1 after a crash. A crash during it is repaired at the next start.
//
//  1. It ends the last segment after its last complete append (repairSegment).
//  2. If that append has sealed the segment, it rotates the segment exactly as raft-wal would. raft-wal would otherwise
//     reject all appends ("segment is sealed").
func repairWAL(dir string) (err error) {
	if _, err := os.Stat(filepath.Join(dir, metadb.FileName)); errors.Is(err, os.ErrNotExist) {
		return nil // a new log
	}
	meta := &metadb.BoltMetaDB{}
	defer func() { err = errors.Join(err, meta.Close()) }()
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	tail := state.Segments[len(state.Segments)-1]
	if !tail.SealTime.IsZero() {
		return nil
	}
	err = repairSegment(filepath.Join(dir, segment.FileName(tail)))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil // raft-wal creates it
	case errors.Is(err, errCorruptAppend):
		return NewDamagedError(filepath.Dir(dir), err)
	case err != nil:
		return err
	}
	sealed, err := readSealState(dir, tail)
	if err != nil || !sealed.isSet {
		return err
	}
	return meta.CommitState(rotateSegment(state, sealed))
}

// segmentSealState describes whether and where a segment was sealed.
type segmentSealState struct {
	isSet      bool
	indexStart uint64
	last       uint64
}

func readSealState(dir string, tail types.SegmentInfo) (s segmentSealState, err error) {
	writer, err := segment.NewFiler(dir, fs.New()).RecoverTail(tail)
	if err != nil {
		return s, err
	}
	s.isSet, s.indexStart, err = writer.Sealed()
	s.last = writer.LastIndex()
	return s, errors.Join(err, writer.Close())
}

// rotateSegment returns the log's state with its last segment sealed and the next one opened; see
// WAL.rotateSegmentLocked.
func rotateSegment(state types.PersistentState, sealed segmentSealState) types.PersistentState {
	now := time.Now()
	tail := &state.Segments[len(state.Segments)-1]
	tail.SealTime = now
	tail.MaxIndex = sealed.last
	tail.IndexStart = sealed.indexStart
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID:         state.NextSegmentID,
		BaseIndex:  sealed.last + 1,
		MinIndex:   sealed.last + 1,
		SizeLimit:  tail.SizeLimit,
		Codec:      tail.Codec,
		CreateTime: now,
	})
	state.NextSegmentID++
	return state
}
