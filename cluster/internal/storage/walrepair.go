package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// frameHeader is the size of the header before an index block in a raft-wal segment file (segment/format.go).
const frameHeader = 8

// repairWAL repairs a log whose last segment was left sealed by a crash, after which raft-wal v0.4.1 rejects appends
// ("segment is sealed"). If the segment is complete, it is rotated exactly as raft-wal would. If the last append is
// incomplete, only its stray index block is erased. Either repair is a single write, so a crash during it is repaired
// at the next start. Acknowledged entries are never touched.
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
	sealed, complete, err := inspectLastSegment(dir, tail)
	if err != nil || !sealed.isSet {
		return err
	}
	if !complete {
		return eraseTornSegmentIndex(dir, tail, sealed.indexStart)
	}
	return meta.CommitState(rotateSegment(state, sealed))
}

// segmentSealState describes whether and where a segment was sealed.
type segmentSealState struct {
	isSet      bool
	indexStart uint64
	last       uint64
}

// inspectLastSegment reports whether the last segment is sealed, and whether its index block resolves all of its
// entries.
func inspectLastSegment(dir string, tail types.SegmentInfo) (s segmentSealState, complete bool, err error) {
	files := segment.NewFiler(dir, fs.New())
	writer, err := files.RecoverTail(tail)
	if errors.Is(err, os.ErrNotExist) {
		return s, false, nil // raft-wal creates it
	}
	if err != nil {
		return s, false, err
	}
	defer func() { err = errors.Join(err, writer.Close()) }()
	s.isSet, s.indexStart, err = writer.Sealed()
	s.last = writer.LastIndex()
	if err != nil || !s.isSet || s.last < tail.MinIndex {
		return s, false, err
	}
	tail.IndexStart, tail.MaxIndex = s.indexStart, s.last
	reader, err := files.Open(tail)
	if err != nil {
		return s, false, err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	for index := tail.MinIndex; index <= s.last; index++ {
		if !readersAgreeOnEntry(writer, reader, index) {
			return s, false, nil
		}
	}
	return s, true, nil
}

// readersAgreeOnEntry compares an entry found by scanning the file with the one that the index block points to.
func readersAgreeOnEntry(scanned, indexed types.SegmentReader, index uint64) bool {
	want, err := scanned.GetLog(index)
	if err != nil {
		return false
	}
	defer want.Close()
	got, err := indexed.GetLog(index)
	if err != nil {
		return false
	}
	defer got.Close()
	return bytes.Equal(want.Bs, got.Bs)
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

// eraseTornSegmentIndex zeroes the header of an index block from an incomplete append, so that recovery stops before
// it.
func eraseTornSegmentIndex(dir string, tail types.SegmentInfo, indexStart uint64) error {
	path := filepath.Join(dir, segment.FileName(tail))
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(make([]byte, frameHeader), int64(indexStart)-frameHeader)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return fmt.Errorf("repair %s: %w", path, err)
	}
	again, _, err := inspectLastSegment(dir, tail)
	if err == nil && again.isSet {
		err = fmt.Errorf("repair %s: the segment is still sealed", path)
	}
	return err
}
