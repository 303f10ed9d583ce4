package storelog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// Bounds on one request for entries.
const (
	entriesPerRead = 16
	// maxReadBytes take less than half of the default call timeout at the minimum rate of batching.FlowControl. A read
	// that misses its timeout is repeated, so a larger one could keep a server behind a slow link from ever catching up.
	maxReadBytes = 1 << 20
)

// errMissingRecord means that a record of the log is missing: it was compacted, or the store has lost it.
var errMissingRecord = errors.New("a record of the log is missing")

// errCorruptEntry counts as a missing record, because a snapshot replaces a corrupt entry as well.
var errCorruptEntry = fmt.Errorf("an entry is corrupt: %w", errMissingRecord)

// entry is one record of the log. It holds the ids of its predecessors, so that a server can walk the log backwards.
type entry struct {
	after   uint64 // number of the newest entry when this one was written; others may commit first
	recent  string // ids of the entries up to after
	clockMS int64
	data    []byte // the payload for the state machine
	version string // of the record
}

// An entry's id ends with a digit for its size, so that a server knows the size of a read beforehand. The scale is
// logarithmic, from minSizeBytes to more than the largest entry.
const (
	sizeDigits        = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567" // the alphabet of newID
	minSizeBytes      = 256
	digitsPerDoubling = 3
)

func newEntryID(dataBytes int) string {
	doublings := math.Log2(max(1, float64(dataBytes)/minSizeBytes))
	digit := min(int(math.Round(doublings*digitsPerDoubling)), len(sizeDigits)-1)
	return newID()[:idBytes-1] + sizeDigits[digit:digit+1]
}

// estimateBytes returns the size of the entry with this id within an eighth, but at least minSizeBytes.
func estimateBytes(id string) int {
	digit := max(0, strings.IndexByte(sizeDigits, id[idBytes-1]))
	return int(minSizeBytes * math.Exp2(float64(digit)/digitsPerDoubling))
}

// firstRead returns as many of the first ids as one request may read, which is at least one. ids must not be empty.
func firstRead(ids []string) []string {
	group, total := ids[:min(len(ids), entriesPerRead)], 0
	for i, id := range group {
		total += estimateBytes(id)
		if total > maxReadBytes {
			return group[:i]
		}
	}
	return group
}

func entryRecordName(id string) string { return "entry/" + id }

func (e entry) encode() []byte {
	return append(fmt.Appendf(nil, "%d %d %s\n", e.after, e.clockMS, e.recent), e.data...)
}

func decodeEntry(r Record) (e entry, err error) {
	first, data, found := bytes.Cut(r.Value, []byte("\n"))
	fields := strings.Split(string(first), " ")
	if !found || len(fields) != 3 {
		return e, errCorruptEntry
	}
	after, err1 := strconv.ParseUint(fields[0], 10, 64)
	clock, err2 := strconv.ParseInt(fields[1], 10, 64)
	if err1 != nil || err2 != nil || len(fields[2])%idBytes != 0 {
		return e, errCorruptEntry
	}
	return entry{after: after, recent: fields[2], clockMS: clock, data: data, version: r.Version}, nil
}

// readEntries reads the entries with these ids, in order. If one is missing, it returns the entries before it and
// errMissingRecord.
func (l *Log) readEntries(ctx context.Context, ids []string) ([]entry, error) {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = entryRecordName(id)
	}
	records, now, err := l.store.Get(ctx, names...)
	if err != nil {
		return nil, err
	}
	l.clock.observe(now)
	entries := make([]entry, len(records))
	for i, r := range records {
		if r.Version == "" {
			return entries[:i], errMissingRecord
		}
		if entries[i], err = decodeEntry(r); err != nil {
			return entries[:i], err
		}
	}
	return entries, nil
}

// entryIDsFrom returns the ids of the entries from number first to the head's newest by walking backwards. It returns
// errMissingRecord if they were compacted.
func (l *Log) entryIDsFrom(ctx context.Context, h *logHead, first uint64) ([]string, error) {
	ids := splitIDs(h.Recent)
	slices.Reverse(ids) // newest first, so that each step appends
	for {
		lowest := h.Number - uint64(len(ids)) + 1
		if first >= lowest {
			slices.Reverse(ids)
			return ids[first-lowest:], nil
		}
		// The entry lowest+maxInterleaved lists the predecessor of lowest, because at most maxInterleaved other entries
		// were committed between its write and its commit.
		back, err := l.readEntries(ctx, []string{ids[len(ids)-1-maxInterleaved]})
		if err != nil {
			return nil, err
		}
		e := back[0]
		earlier := splitIDs(e.recent)
		if e.after+1 < lowest || e.after-uint64(len(earlier))+1 >= lowest {
			return nil, session.Errorf(session.CodeInternal, "a log entry in the store does not list its predecessors")
		}
		earlier = earlier[:uint64(len(earlier))-(e.after+1-lowest)]
		slices.Reverse(earlier)
		ids = append(ids, earlier...)
	}
}

func splitIDs(ids string) []string {
	all := make([]string, len(ids)/idBytes)
	for i := range all {
		all[i] = ids[i*idBytes : (i+1)*idBytes]
	}
	return all
}
