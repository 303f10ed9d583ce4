package keyspace

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"unsafe"

	"github.com/dchest/siphash"
)

// maxSmall is the largest dict that keeps insertion order. It is the default of hash-max-listpack-entries and
// set-max-intset-entries in Redis, beyond which Redis has no defined order either.
const maxSmall = 512

// dict is a persistent map from names to V. A small dict is searched linearly. A large one is sorted by the hashes of
// the names, which serve as scan cursors. The length alone decides which of the two applies, so that a dict restored
// from its entries equals the original.
type dict[V any] struct{ entries *tree[dictEntry[V]] }

type dictEntry[V any] struct {
	value V // first, because a trailing field of size zero is padded
	hash  uint64
	name  string
}

// hashName returns 53 bits, since JavaScript and Lua clients keep cursors in doubles. The hash needs no secret key:
// collisions do not slow down a sorted tree. But a small dict compares a name with every colliding one, so a client
// must not be able to construct many, as it can for FNV or xxHash. The state of SipHash is too wide for that.
func hashName(name string) uint64 {
	const mask = 1<<53 - 1
	return siphash.Hash(0, 0, unsafe.Slice(unsafe.StringData(name), len(name))) & mask // a conversion would copy it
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
		return d.search(want)
	}
	for leaf := range d.entries.leaves() {
		if i := leaf.items.Index(want.hash, name); i >= 0 {
			return index + i, true
		}
		index += leaf.count
	}
	return index, false
}

// search is find for a large dict.
func (d dict[V]) search(want dictEntry[V]) (index int, found bool) {
	index = d.entries.search(func(e dictEntry[V]) bool { return e.compare(want) >= 0 })
	return index, index < d.len() && d.entries.at(index).compare(want) == 0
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
	if d.len() == maxSmall+1 {
		d.entries = d.sortedByHash()
	}
	return d
}

// appendUnique adds entries with new names, of which it takes ownership. A small dict keeps their order.
func (d dict[V]) appendUnique(entries []dictEntry[V]) (dict[V], error) {
	want := d.len() + len(entries)
	for i := range entries {
		entries[i].hash = hashName(entries[i].name)
	}
	if d.len() > maxSmall && d.entries.isFollowedBy(entries, dictEntry[V].compare) { // as in a snapshot
		d.entries = d.entries.insert(d.len(), entries...)
		return d, nil
	}
	if d.len() > 0 {
		d, _ = d.putAll(Unmetered{}, entries)
		if d.len() != want {
			return d, errDuplicate
		}
		return d, nil
	}
	if want <= maxSmall {
		d.entries = newTree(entries)
	}
	slices.SortFunc(entries, dictEntry[V].compare)
	if len(slices.CompactFunc(entries, func(a, b dictEntry[V]) bool { return a.compare(b) == 0 })) != want {
		return d, errDuplicate
	}
	if want > maxSmall {
		d.entries = newTree(entries)
	}
	return d, nil
}

// findCost returns the cost of find.
func (d dict[V]) findCost(name string) Work {
	if d.len() <= maxSmall {
		return levelCost + Work(d.len())*linearStepCost + Work(len(name))*nameByteCost
	}
	return searchCost(d.len()) + Work(len(name))*nameByteCost
}

// chargeFinds charges for finding each of the names.
func (d dict[V]) chargeFinds(m Meter, names []string) error {
	var work Work
	for _, name := range names {
		work += d.findCost(name)
	}
	return m.Charge(work)
}

// putCost returns the cost of finding one name, and inserting or replacing it.
func (d dict[V]) putCost(name string) Work {
	return d.findCost(name) + insertCost + editCost(d.len(), 1)
}

// growthCost returns what insert costs in addition if it turns a small dict into a large one.
func (d dict[V]) growthCost() Work {
	if d.len() != maxSmall {
		return 0
	}
	return sortCost(d.len(), 0)
}

// putAll sets the values of names; of equal names the last one counts. It takes ownership of the entries, and sets
// their hashes.
func (d dict[V]) putAll(m Meter, entries []dictEntry[V]) (dict[V], error) {
	for ; len(entries) > 0 && (d.len() <= maxSmall || len(entries) == 1); entries = entries[1:] {
		e := entries[0]
		if err := m.Charge(d.putCost(e.name)); err != nil {
			return d, err
		}
		i, found := d.find(e.name)
		if found {
			d = d.replace(i, e.value)
			continue
		}
		if err := m.Charge(d.growthCost()); err != nil {
			return d, err
		}
		d = d.insert(i, e.name, e.value)
	}
	if len(entries) == 0 {
		return d, nil
	}
	return d.merge(m, entries)
}

// merge is putAll for a large dict.
func (d dict[V]) merge(m Meter, entries []dictEntry[V]) (dict[V], error) {
	work := sortCost(len(entries), 0) + editCost(d.len(), len(entries))
	for _, e := range entries {
		work += d.findCost(e.name) + insertCost
	}
	if err := m.Charge(work); err != nil {
		return d, err
	}
	order := make([]int, len(entries))
	for i := range entries {
		entries[i].hash = hashName(entries[i].name)
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Or(entries[i].compare(entries[j]), i-j) })
	edits := make([]edit[dictEntry[V]], 0, len(entries))
	for position, i := range order {
		e := &entries[i]
		if position+1 < len(order) && e.compare(entries[order[position+1]]) == 0 {
			continue
		}
		index, found := d.search(*e)
		span := indexSpan{index, index}
		if found {
			e.name = d.entries.at(index).name
			span.end++
		}
		edits = append(edits, edit[dictEntry[V]]{span, entries[i : i+1]})
	}
	d.entries = d.entries.edit(edits...)
	return d, nil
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

// removeAll removes those of the names that exist, and returns their entries.
func (d dict[V]) removeAll(m Meter, names []string) (dict[V], []dictEntry[V], error) {
	if err := d.chargeFinds(m, names); err != nil {
		return d, nil, err
	}
	var indexes []int
	for _, name := range names {
		if i, found := d.find(name); found {
			indexes = append(indexes, i)
		}
	}
	if err := m.Charge(sortCost(len(indexes), 0) + editCost(d.len(), len(indexes))); err != nil {
		return d, nil, err
	}
	slices.Sort(indexes)
	indexes = slices.Compact(indexes)
	removed := make([]dictEntry[V], len(indexes))
	for i, index := range indexes {
		removed[i] = d.entries.at(index)
	}
	d.entries = d.entries.removeAll(indexes)
	return d, removed, nil
}

// filter returns the entries that keep accepts, in the same order. It visits all entries, and charges for them.
func (d dict[V]) filter(m Meter, keep func(dictEntry[V]) bool) (dict[V], error) {
	entries, err := d.entries.filter(m, keep)
	return dict[V]{entries}, err
}

// readAll returns all entries, and charges for them.
func (d dict[V]) readAll(tx Tx) ([]dictEntry[V], error) {
	return d.entries.readSpan(tx, indexSpan{0, d.len()}, readCost)
}
