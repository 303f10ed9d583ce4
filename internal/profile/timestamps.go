package profile

import (
	"context"
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

// TimestampChange is a timestamp that differs between two serialized values. Old and New are its bytes at Offset, and
// have equal lengths.
type TimestampChange struct {
	Offset   int
	Old, New string
}

// TimestampChanges returns the changes that turn before into after, or nil if the two differ in more than the profile's
// timestamps. They are the strings of a session key or, if the profile's type is hash, the values of field. It finds
// timestamps that are stored as text or as 64-bit big-endian integers, and not within base64 or compressed data.
func (c *SessionKeyClassifier) TimestampChanges(field, before, after string) (changes []TimestampChange) {
	if c.rules == nil || len(c.rules.timestamps) == 0 || len(before) != len(after) {
		return nil
	}
	if countDifferences(before, after) > len(c.rules.timestamps) { // as in most saves, which are then not decoded
		return nil
	}
	old, next := c.rules.readTimestamps(field, before), c.rules.readTimestamps(field, after)
	patched := []byte(before)
	for i := range min(len(old), len(next)) {
		if old[i] == next[i] {
			continue
		}
		change, ok := locateChange(before, after, old[i], next[i])
		if !ok {
			change, ok = locateChange(before, after, bigEndian(old[i]), bigEndian(next[i]))
		}
		if !ok {
			return nil
		}
		copy(patched[change.Offset:], change.New)
		changes = append(changes, change)
	}
	if string(patched) != after {
		return nil
	}
	return changes
}

// countDifferences returns how many timestamps are needed to cover the bytes in which two texts of equal length differ.
func countDifferences(before, after string) (count int) {
	for at := 0; at < len(before); at++ {
		if before[at] != after[at] {
			count++
			at += contract.MaxTimestampBytes - 1
		}
	}
	return count
}

// readTimestamps returns the text at each timestamp path, "" where there is not exactly one. It returns nil if the
// value cannot be decoded within SmallDecodeBytes.
func (r *sessionParsingRules) readTimestamps(field, text string) []string {
	content := RedisKeyContent{kind: keyspace.TypeString, text: text}
	if r.profile.file.Type == "hash" {
		content = RedisKeyContent{kind: keyspace.TypeHash, written: []string{field, text}}
	}
	budget := payload.NewBudget(context.Background(), SmallDecodeBytes)
	d, ok := r.decodeContent(content.WithBudget(budget))
	if !ok {
		return nil
	}
	all := make([]string, len(r.timestamps))
	for i, path := range r.timestamps {
		if found := d.reader.Find(d.root, path); len(found) == 1 {
			all[i], _ = found[0].(string)
		}
	}
	if budget.Exhausted() {
		return nil
	}
	return all
}

// maxCandidateOffsets bounds how many occurrences of a timestamp locateChange examines.
const maxCandidateOffsets = 8

// locateChange finds the first offset at which before has old and after has next. If that is another member with the
// same values, the timestamp itself remains as a difference.
func locateChange(before, after, old, next string) (change TimestampChange, ok bool) {
	if old == "" || len(old) != len(next) {
		return change, false
	}
	from := 0
	for range maxCandidateOffsets {
		i := strings.Index(after[from:], next)
		if i < 0 {
			break
		}
		from += i
		if strings.HasPrefix(before[from:], old) {
			return TimestampChange{Offset: from, Old: old, New: next}, true
		}
		from++
	}
	return change, false
}

// bigEndian returns the bytes of a decimal number as a Java long, or "" if it is negative or no number.
func bigEndian(decimal string) string {
	n, err := strconv.ParseUint(decimal, 10, 63)
	if err != nil {
		return ""
	}
	return string(binary.BigEndian.AppendUint64(nil, n))
}
