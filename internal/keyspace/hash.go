package keyspace

import (
	"iter"
	"slices"
	"strconv"
	"strings"
)

func hashCommands() []Command {
	return []Command{
		{Name: "hdel", Arity: -3, Flags: Write, Keys: oneKey, Run: withTypedKey(removeMembers[Hash]("hdel"))},
		{Name: "hexists", Arity: 3, Keys: oneKey, Run: withTypedKey(hexists)},
		{Name: "hget", Arity: 3, Keys: oneKey, Run: withTypedKey(hget)},
		{Name: "hgetall", Arity: 2, Keys: oneKey, Run: withTypedKey(hgetall)},
		{Name: "hincrby", Arity: 4, Flags: Write, Keys: oneKey, Run: hincrby},
		{Name: "hincrbyfloat", Arity: 4, Flags: Write, Keys: oneKey, Run: hincrbyfloat},
		{Name: "hkeys", Arity: 2, Keys: oneKey, Run: withTypedKey(hkeys)},
		{Name: "hlen", Arity: 2, Keys: oneKey, Run: withTypedKey(collectionLength[Hash])},
		{Name: "hmget", Arity: -3, Keys: oneKey, Run: withTypedKey(hmget)},
		{Name: "hmset", Arity: -4, Flags: Write, Keys: oneKey, Run: hmset, Unconditional: alwaysTrue},
		{
			Name: "hrandfield", Arity: -2, Flags: Random, Keys: oneKey, Run: bindFirstArgument(randomMembers[Hash],
				"withvalues"),
		},
		{Name: "hscan", Arity: -3, Keys: oneKey, Run: scanCollection[Hash]},
		{
			Name: "hset", Arity: -4, Flags: Write, Keys: oneKey, Run: bindFirstArgument(hset, "hset"), Unconditional: alwaysTrue,
		},
		{Name: "hsetnx", Arity: 4, Flags: Write, Keys: oneKey, Run: withTypedKey(hsetnx)},
		{Name: "hstrlen", Arity: 3, Keys: oneKey, Run: withTypedKey(hstrlen)},
		{Name: "hvals", Arity: 2, Keys: oneKey, Run: withTypedKey(hvals)},
	}
}

// Hash is an immutable map from fields to values. The zero Hash is empty.
type Hash struct {
	fields     dict[string]
	valueBytes int
}

// Type implements [Value].
func (Hash) Type() Type { return TypeHash }

// Size implements [Value].
func (h Hash) Size() int {
	return treeOverhead + h.Len()*hashFieldOverhead + h.fields.nameBytes + h.valueBytes
}

// Elements implements [Value].
func (h Hash) Elements() iter.Seq[string] { return flattenPairs(h.All()) }

// Len returns the number of fields.
func (h Hash) Len() int { return h.fields.len() }

// Get returns the value of a field and whether the field exists.
func (h Hash) Get(field string) (string, bool) { return h.fields.get(field) }

// All iterates over fields and values as HGETALL does: in insertion order, unless there ever were over 512 fields.
func (h Hash) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		h.fields.all()(func(e dictEntry[string]) bool { return yield(e.name, e.value) })
	}
}

func flattenPairs(pairs iter.Seq2[string, string]) iter.Seq[string] {
	return func(yield func(string) bool) {
		pairs(func(name, value string) bool { return yield(name) && yield(value) })
	}
}

func (h Hash) scanPage(o scanOptions) (iter.Seq2[string, string], uint64) {
	return h.fields.scanPage(o, func(value string) string { return value })
}

func (h Hash) nameReplyAt(i int) Reply  { return entryName(h.fields.entries.at(i)) }
func (h Hash) valueReplyAt(i int) Reply { return entryValue(h.fields.entries.at(i)) }

func entryName[V any](e dictEntry[V]) Reply { return Bulk(e.name) }
func entryValue(e dictEntry[string]) Reply  { return Bulk(e.value) }

// With returns a copy of the hash in which the field has the value.
func (h Hash) With(field, value string) Hash { return h.put(field, value) }

// put sets alternating fields and values.
func (h Hash) put(pairs ...string) Hash {
	for pair := range slices.Chunk(pairs, 2) {
		field, value := pair[0], strings.Clone(pair[1])
		h.valueBytes += allocSize(value)
		if i, found := h.fields.find(field); found {
			h.valueBytes -= allocSize(h.fields.entries.at(i).value)
			h.fields = h.fields.replace(i, value)
		} else {
			h.fields = h.fields.insert(i, strings.Clone(field), value)
		}
	}
	return h
}

func (h Hash) remove(field string) Hash {
	if i, found := h.fields.find(field); found {
		h.valueBytes -= allocSize(h.fields.entries.at(i).value)
		h.fields = h.fields.remove(i)
	}
	return h
}

func appendToHash(v Value, elements []string) (Value, error) {
	return castValueOrEmpty[Hash](v).appendUniquePairs(elements)
}

func (h Hash) appendUniquePairs(pairs []string) (Value, error) {
	extended := h.put(pairs...)
	if extended.Len() != h.Len()+len(pairs)/2 {
		return nil, errDuplicate
	}
	return extended, nil
}

func hget(s keyWithValue[Hash], args []string) (Reply, error) {
	return bulkOrNull(s.value.Get(args[0])), nil
}

func hmget(s keyWithValue[Hash], args []string) (Reply, error) {
	return arrayOf(args, func(field string) Reply { return bulkOrNull(s.value.Get(field)) }), nil
}

func hexists(s keyWithValue[Hash], args []string) (Reply, error) {
	_, found := s.value.Get(args[0])
	return boolAsIntReply(found), nil
}

func hstrlen(s keyWithValue[Hash], args []string) (Reply, error) {
	value, _ := s.value.Get(args[0])
	return Int(len(value)), nil
}

func hgetall(s keyWithValue[Hash], _ []string) (Reply, error) {
	entries, err := s.value.fields.readAll(s.tx)
	return pairsReply(entries, entryName, entryValue).withKind(KindMap), err
}

func hkeys(s keyWithValue[Hash], _ []string) (Reply, error) {
	entries, err := s.value.fields.readAll(s.tx)
	return arrayOf(entries, entryName), err
}

func hvals(s keyWithValue[Hash], _ []string) (Reply, error) {
	entries, err := s.value.fields.readAll(s.tx)
	return arrayOf(entries, entryValue), err
}

func hset(name string, tx Tx, args []string) (Reply, error) {
	if len(args)%2 != 1 {
		return Reply{}, arityError(name)
	}
	s, err := loadKey[Hash](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	h := s.value.put(args[1:]...)
	s.storeValue(h, "hset")
	return Int(h.Len() - s.value.Len()), nil
}

func hmset(tx Tx, args []string) (Reply, error) {
	_, err := hset("hmset", tx, args)
	return OK(), err
}

func hsetnx(s keyWithValue[Hash], args []string) (Reply, error) {
	_, found := s.value.Get(args[0])
	if !found {
		s.storeValue(s.value.put(args...), "hset")
	}
	return boolAsIntReply(!found), nil
}

func hincrby(tx Tx, args []string) (Reply, error) {
	delta, err := ParseInt(args[2])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[Hash](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	n, err := ParseInt(valueOrZeroString(s.value.Get(args[1])))
	if err != nil {
		return Reply{}, Error("ERR hash value is not an integer")
	}
	if n, err = addInts(n, delta); err != nil {
		return Reply{}, err
	}
	s.storeValue(s.value.put(args[1], strconv.FormatInt(n, 10)), "hincrby")
	return Int(n), nil
}

func hincrbyfloat(tx Tx, args []string) (Reply, error) {
	delta, err := parseLongDouble(args[2])
	if err != nil {
		return Reply{}, err
	}
	if delta.IsInf() {
		return Reply{}, Error("ERR value is NaN or Infinity")
	}
	s, err := loadKey[Hash](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	current, err := parseLongDouble(valueOrZeroString(s.value.Get(args[1])))
	if err != nil {
		return Reply{}, Error("ERR hash value is not a float")
	}
	sum, err := addLongDoubles(current, delta)
	if err != nil {
		return Reply{}, err
	}
	s.storeValue(s.value.put(args[1], sum), "hincrbyfloat")
	return Bulk(sum), nil
}
