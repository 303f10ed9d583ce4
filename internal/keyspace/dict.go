package keyspace

import (
	"cmp"
	"hash/fnv"
	"iter"
	"slices"
	"strings"
)

// maxSmall is the largest dict that keeps insertion order. It is the default of hash-max-listpack-entries and
// set-max-intset-entries in Redis, beyond which Redis has no defined order either.
const maxSmall = 512

// dict is a persistent map from names to V. A small dict is searched linearly. A large one is sorted by the hashes of
// the names, which serve as scan cursors. The length alone decides which of the two applies, so that a dict restored
// from its entries equals the original.
type dict[V any] struct {
	entries   *tree[dictEntry[V]]
	nameBytes int
}

type dictEntry[V any] struct {
	value V // first, because a trailing field of size zero is padded
	hash  uint64
	name  string
}

// hashName returns 53 bits, since JavaScript and Lua clients keep cursors in doubles. The hash needs no secret seed:
// collisions do not slow down a sorted tree.
func hashName(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	return h.Sum64() & (1<<53 - 1)
}

func (e dictEntry[V]) compare(other dictEntry[V]) int {
	if e.hash != other.hash {
		return cmp.Compare(e.hash, other.hash)
	}
	return strings.Compare(e.name, other.name)
}

func (d dict[V]) len() int { return d.entries.len() }

func (d dict[V]) all() iter.Seq[dictEntry[V]] { return d.entries.allFrom(0) }

// find returns the index of a name, or the index at which to insert it.
func (d dict[V]) find(name string) (index int, found bool) {
	want := dictEntry[V]{hash: hashName(name), name: name}
	if d.len() > maxSmall {
		index = d.entries.search(func(e dictEntry[V]) bool { return e.compare(want) >= 0 })
		return index, index < d.len() && d.entries.at(index).name == name
	}
	for e := range d.entries.allFrom(0) {
		if e.hash == want.hash && e.name == name {
			return index, true
		}
		index++
	}
	return index, false
}

func (d dict[V]) get(name string) (value V, found bool) {
	i, found := d.find(name)
	if found {
		value = d.entries.at(i).value
	}
	return value, found
}

// insert adds a new name at the index from find. In a small dict any index is valid.
func (d dict[V]) insert(i int, name string, value V) dict[V] {
	d.entries = d.entries.insert(i, dictEntry[V]{value: value, hash: hashName(name), name: name})
	d.nameBytes += allocSize(name)
	if d.len() == maxSmall+1 {
		d.entries = d.sortedByHash()
	}
	return d
}

func (d dict[V]) sortedByHash() *tree[dictEntry[V]] {
	return newTree(slices.SortedFunc(d.all(), dictEntry[V].compare))
}

func (d dict[V]) replace(i int, value V) dict[V] {
	e := d.entries.at(i)
	e.value = value
	d.entries = d.entries.replace(i, e)
	return d
}

func (d dict[V]) remove(i int) dict[V] {
	return dict[V]{entries: d.entries.remove(i), nameBytes: d.nameBytes - allocSize(d.entries.at(i).name)}
}

// readAll returns all entries, and counts them against the transaction's work limit.
func (d dict[V]) readAll(tx Tx) ([]dictEntry[V], error) {
	return d.entries.readSpan(tx, indexSpan{0, d.len()})
}
