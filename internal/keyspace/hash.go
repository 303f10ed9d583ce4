package keyspace

import (
	"iter"
	"slices"
	"strconv"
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
type Hash struct{ fields dict[string] }

// Type implements [Value].
func (Hash) Type() Type { return TypeHash }

// Size implements [Value].
func (h Hash) Size() int { return h.fields.entries.size() }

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
func (h Hash) With(field, value string) Hash {
	h, _ = h.put(Unmetered{}, field, value)
	return h
}

// newFields copies alternating fields and values.
func newFields(pairs []string) []dictEntry[string] {
	fields := make([]dictEntry[string], 0, len(pairs)/2)
	for pair := range slices.Chunk(pairs, 2) {
		fields = append(fields, dictEntry[string]{name: ownElement(pair[0]), value: ownElement(pair[1])})
	}
	return fields
}

// put sets alternating fields and values.
func (h Hash) put(m Meter, pairs ...string) (Hash, error) {
	fields, err := h.fields.putAll(m, newFields(pairs))
	return Hash{fields}, err
}

func (h Hash) removeAll(m Meter, fields []string) (Hash, error) {
	rest, _, err := h.fields.removeAll(m, fields)
	return Hash{rest}, err
}

func appendToHash(v Value, elements []string) (Value, error) {
	fields, err := castValueOrEmpty[Hash](v).fields.appendUnique(newFields(elements))
	return Hash{fields}, err
}

// storeField sets one field of a key's hash.
func storeField(s keyWithValue[Hash], field, value, event string) error {
	h, err := s.value.put(s.tx, field, value)
	if err == nil {
		s.storeValue(h, event)
	}
	return err
}

func hget(s keyWithValue[Hash], args []string) (Reply, error) {
	return bulkOrNull(s.value.Get(args[0])), s.value.fields.chargeFinds(s.tx, args)
}

func hmget(s keyWithValue[Hash], args []string) (Reply, error) {
	if err := s.value.fields.chargeFinds(s.tx, args); err != nil {
		return Reply{}, err
	}
	return arrayOf(args, func(field string) Reply { return bulkOrNull(s.value.Get(field)) }), nil
}

func hexists(s keyWithValue[Hash], args []string) (Reply, error) {
	_, found := s.value.Get(args[0])
	return boolAsIntReply(found), s.value.fields.chargeFinds(s.tx, args)
}

func hstrlen(s keyWithValue[Hash], args []string) (Reply, error) {
	value, _ := s.value.Get(args[0])
	return Int(len(value)), s.value.fields.chargeFinds(s.tx, args)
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
	h, err := s.value.put(tx, args[1:]...)
	if err != nil {
		return Reply{}, err
	}
	s.storeValue(h, "hset")
	return Int(h.Len() - s.value.Len()), nil
}

func hmset(tx Tx, args []string) (Reply, error) {
	_, err := hset("hmset", tx, args)
	return OK(), err
}

func hsetnx(s keyWithValue[Hash], args []string) (Reply, error) {
	if _, found := s.value.Get(args[0]); found {
		return Int(0), s.value.fields.chargeFinds(s.tx, args[:1])
	}
	return Int(1), storeField(s, args[0], args[1], "hset")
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
	if err := s.value.fields.chargeFinds(tx, args[1:2]); err != nil {
		return Reply{}, err
	}
	n, err := ParseInt(valueOrZeroString(s.value.Get(args[1])))
	if err != nil {
		return Reply{}, Error("ERR hash value is not an integer")
	}
	if n, err = addInts(n, delta); err != nil {
		return Reply{}, err
	}
	return Int(n), storeField(s, args[1], strconv.FormatInt(n, 10), "hincrby")
}

func hincrbyfloat(tx Tx, args []string) (Reply, error) {
	if err := tx.Charge(longDoubleCost(args[2])); err != nil {
		return Reply{}, err
	}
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
	stored := valueOrZeroString(s.value.Get(args[1]))
	if err := tx.Charge(s.value.fields.findCost(args[1]) + longDoubleCost(stored)); err != nil {
		return Reply{}, err
	}
	current, err := parseLongDouble(stored)
	if err != nil {
		return Reply{}, Error("ERR hash value is not a float")
	}
	sum, err := addLongDoubles(current, delta)
	if err != nil {
		return Reply{}, err
	}
	return Bulk(sum), storeField(s, args[1], sum, "hincrbyfloat")
}
