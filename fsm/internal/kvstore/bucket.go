package kvstore

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/packed"
)

// Each write copies a bucket, and each garbage collection visits all of them. Only the last one can have fewer than
// minBucketLen items. The sum of the two limits is at most packed.MaxRecords, so that neighbours can be merged.
const (
	minBucketLen = 8
	maxBucketLen = 24
)

// bucket holds the items of a range of hashes in order. It is immutable.
type bucket struct {
	last [32]byte // the greatest hash of the range, which begins after that of the previous bucket
	// records has the hash, the expiry, the name and the string or packed value of each item.
	records packed.List
	// collections has the value of each item, or nil if that is in its record. It is empty if all values are.
	collections []keyspace.Value
	// packedValues has bit i set if record i has a keyspace.PackedValue in place of a string.
	packedValues uint32
}

func bucketLess(a, b *bucket) bool { return compareHashes(a.last, b.last) < 0 }

func compareHashes(a, b [32]byte) int { return bytes.Compare(a[:], b[:]) }

// prefixOf returns the first bytes of a hash. Prefixes have the same order as hashes.
func prefixOf(hash [32]byte) uint64 { return binary.BigEndian.Uint64(hash[:]) }

func (b *bucket) len() int { return b.records.Len() }

// search returns the index of a hash, or the index at which to insert it.
func (b *bucket) search(hash [32]byte) (index int, found bool) {
	prefix := prefixOf(hash)
	index = sort.Search(b.len(), func(i int) bool { return b.records.FirstNumber(i) >= prefix })
	for ; index < b.len(); index++ {
		if order := compareHashes(b.hashAt(index), hash); order >= 0 {
			return index, order == 0
		}
	}
	return index, false
}

// get returns the item with a hash, or nil.
func (b *bucket) get(hash [32]byte) *Item {
	i, found := b.search(hash)
	if !found {
		return nil
	}
	return b.itemAt(i)
}

func (b *bucket) hashAt(i int) [32]byte {
	record := b.records.Record(i)
	return readHash(&record)
}

const wordBytes = 8

func readHash(record *packed.Reader) (hash [32]byte) {
	for i := 0; i < len(hash); i += wordBytes {
		binary.BigEndian.PutUint64(hash[i:], record.Number())
	}
	return hash
}

func (b *bucket) itemAt(i int) *Item {
	record := b.records.Record(i)
	it := &Item{Hash: readHash(&record)}
	it.ExpireAt = int64(record.Number())
	it.Name = record.Text()
	switch {
	case b.packedValues&(1<<i) != 0:
		it.Value = keyspace.PackedValue(record.Text())
	case len(b.collections) > 0 && b.collections[i] != nil:
		it.Value = b.collections[i]
	default:
		it.Value = keyspace.String(record.Text())
	}
	return it
}

// with returns a bucket in which it replaces the item with the same hash. An item without a value deletes that.
func (b *bucket) with(it *Item) *bucket {
	i, found := b.search(it.Hash)
	var builder bucketBuilder
	builder.copyFrom(b, 0, i)
	if it.Value != nil {
		builder.add(it)
	}
	if found {
		i++
	}
	builder.copyFrom(b, i, b.len())
	return builder.bucket(b.last)
}

// mergedWith returns one bucket for the ranges of b and of the next one.
func (b *bucket) mergedWith(next *bucket) *bucket {
	var builder bucketBuilder
	builder.copyFrom(b, 0, b.len())
	builder.copyFrom(next, 0, next.len())
	return builder.bucket(next.last)
}

func (b *bucket) halves() (lower, upper *bucket) {
	middle := b.len() / 2
	var lowerItems, upperItems bucketBuilder
	lowerItems.copyFrom(b, 0, middle)
	upperItems.copyFrom(b, middle, b.len())
	return lowerItems.bucket(b.hashAt(middle - 1)), upperItems.bucket(b.last)
}

// bucketBuilder builds one bucket. The zero value is empty.
type bucketBuilder struct {
	records      packed.Builder
	collections  [packed.MaxRecords]keyspace.Value
	packedValues uint32
}

func (b *bucketBuilder) add(it *Item) {
	var text string
	switch value := keyspace.Pack(it.Value).(type) {
	case keyspace.String:
		text = string(value)
	case keyspace.PackedValue:
		text = string(value)
		b.packedValues |= 1 << b.records.Len()
	default:
		b.collections[b.records.Len()] = value
	}
	for i := 0; i < len(it.Hash); i += wordBytes {
		b.records.AddNumber(binary.BigEndian.Uint64(it.Hash[i:]))
	}
	b.records.AddNumber(uint64(it.ExpireAt))
	b.records.AddText(it.Name)
	b.records.AddText(text)
	b.records.EndRecord()
}

// copyFrom adds the items of a bucket from index start up to but excluding end.
func (b *bucketBuilder) copyFrom(from *bucket, start, end int) {
	if len(from.collections) > 0 {
		copy(b.collections[b.records.Len():], from.collections[start:end])
	}
	packedValues := (from.packedValues & (1<<end - 1)) >> start
	b.packedValues |= packedValues << b.records.Len()
	b.records.CopyRecords(&from.records, start, end)
}

func (b *bucketBuilder) bucket(last [32]byte) *bucket {
	collections := b.collections[:b.records.Len()]
	built := &bucket{last: last, records: b.records.List(), packedValues: b.packedValues}
	if slices.ContainsFunc(collections, func(v keyspace.Value) bool { return v != nil }) {
		built.collections = make([]keyspace.Value, len(collections))
		copy(built.collections, collections)
	}
	return built
}
