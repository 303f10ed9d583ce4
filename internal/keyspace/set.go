package keyspace

import (
	"iter"
	"math"
)

func setCommands() []Command {
	return []Command{
		{Name: "sadd", Arity: -3, Flags: Write, Keys: oneKey, Run: withTypedKey(sadd)},
		{Name: "scard", Arity: 2, Keys: oneKey, Run: withTypedKey(collectionLength[set])},
		{Name: "sismember", Arity: 3, Keys: oneKey, Run: withTypedKey(sismember)},
		{Name: "smembers", Arity: 2, Keys: oneKey, Run: withTypedKey(smembers)},
		{Name: "smismember", Arity: -3, Keys: oneKey, Run: withTypedKey(smismember)},
		{Name: "smove", Arity: 4, Flags: Write, Keys: twoKeys, Run: withTypedKey(smove)},
		{Name: "spop", Arity: -2, Flags: Write | Random, Keys: oneKey, Run: spop},
		{Name: "srandmember", Arity: -2, Flags: Random, Keys: oneKey, Run: bindFirstArgument(randomMembers[set], "")},
		{Name: "srem", Arity: -3, Flags: Write, Keys: oneKey, Run: withTypedKey(removeMembers[set]("srem"))},
		{Name: "sscan", Arity: -3, Keys: oneKey, Run: scanCollection[set]},
	}
}

// set is a Redis set of strings. Commands that are shared with hashes treat its members as fields without values.
type set struct{ members dict[struct{}] }

func (set) Type() Type  { return TypeSet }
func (s set) Len() int  { return s.members.len() }
func (s set) Size() int { return s.members.entries.size() }

func (s set) Elements() iter.Seq[string] {
	return func(yield func(string) bool) {
		s.members.all()(func(e dictEntry[struct{}]) bool { return yield(e.name) })
	}
}

func (s set) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		s.Elements()(func(member string) bool { return yield(member, "") })
	}
}

func (s set) scanPage(o scanOptions) (iter.Seq2[string, string], uint64) {
	return s.members.scanPage(o, func(struct{}) string { return "" })
}

func (s set) nameReplyAt(i int) Reply { return entryName(s.members.entries.at(i)) }
func (set) valueReplyAt(int) Reply    { return Reply{} }

func (s set) has(member string) bool {
	_, found := s.members.find(member)
	return found
}

// addAll takes ownership of the members.
func (s set) addAll(m Meter, members []string) (set, error) {
	for ; len(members) > 0 && s.Len() <= maxSmall; members = members[1:] {
		var err error
		if s, err = s.addToSmall(m, members[0]); err != nil {
			return s, err
		}
	}
	extended, err := s.members.putAll(m, newMembers(members))
	return set{extended}, err
}

func newMembers(names []string) []dictEntry[struct{}] {
	entries := make([]dictEntry[struct{}], len(names))
	for i, name := range names {
		entries[i].name = name
	}
	return entries
}

func (s set) addToSmall(m Meter, member string) (set, error) {
	i, found := s.members.find(member)
	if found {
		return s, m.Charge(s.members.findCost(member))
	}
	if err := m.Charge(s.members.putCost(member) + s.members.growthCost() + s.intsetRankCost(member)); err != nil {
		return s, err
	}
	if rank, ok := s.intsetRank(member); ok {
		i = rank
	}
	return set{s.members.insert(i, member, struct{}{})}, nil
}

func (s set) intsetRankCost(member string) Work {
	if _, err := ParseInt(member); err != nil {
		return 0
	}
	return Work(s.Len()) * parseIntCost
}

// intsetRank returns the index that keeps a small set of ascending integers sorted, like an intset in Redis.
func (s set) intsetRank(member string) (rank int, ok bool) {
	added, err := ParseInt(member)
	if err != nil || s.Len() >= maxSmall {
		return 0, false
	}
	previous := int64(math.MinInt64)
	for element := range s.Elements() {
		n, err := ParseInt(element)
		if err != nil || n < previous {
			return 0, false
		}
		previous = n
		if n < added {
			rank++
		}
	}
	return rank, true
}

func (s set) removeAll(m Meter, members []string) (set, error) {
	rest, _, err := s.members.removeAll(m, members)
	return set{rest}, err
}

// appendToSet appends members in the given order. Unlike addAll, it does not sort integers.
func appendToSet(v Value, elements []string) (Value, error) {
	members, err := castValueOrEmpty[set](v).members.appendUnique(newMembers(ownElements(elements)))
	return set{members}, err
}

func sadd(s keyWithValue[set], members []string) (Reply, error) {
	v, err := s.value.addAll(s.tx, ownElements(members))
	if err != nil {
		return Reply{}, err
	}
	if v.Len() > s.value.Len() {
		s.storeValue(v, "sadd")
	}
	return Int(v.Len() - s.value.Len()), nil
}

func sismember(s keyWithValue[set], args []string) (Reply, error) {
	return boolAsIntReply(s.value.has(args[0])), s.value.members.chargeFinds(s.tx, args)
}

func smismember(s keyWithValue[set], members []string) (Reply, error) {
	if err := s.value.members.chargeFinds(s.tx, members); err != nil {
		return Reply{}, err
	}
	return arrayOf(members, func(member string) Reply { return boolAsIntReply(s.value.has(member)) }), nil
}

func smembers(s keyWithValue[set], _ []string) (Reply, error) {
	entries, err := s.value.members.readAll(s.tx)
	return arrayOf(entries, entryName).withKind(KindSet), err
}

func smove(source keyWithValue[set], args []string) (Reply, error) {
	if !source.exists {
		return Int(0), nil
	}
	target, err := loadKey[set](source.tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	rest, err := source.value.removeAll(source.tx, args[1:])
	if found := rest.Len() < source.value.Len(); err != nil || !found || source.key == target.key {
		return boolAsIntReply(found), err
	}
	extended, err := target.value.addAll(source.tx, ownElements(args[1:]))
	if err != nil {
		return Reply{}, err
	}
	source.storeValue(rest, "srem")
	if extended.Len() > target.value.Len() {
		target.storeValue(extended, "sadd")
	}
	return Int(1), nil
}

func spop(tx Tx, args []string) (Reply, error) {
	count, err := parsePopCount(args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[set](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	if len(args) == 1 && !s.exists {
		return Reply{}, nil
	}
	indexes, err := sampleIndexes(tx, s.value.Len(), count)
	if err != nil {
		return Reply{}, err
	}
	members := make([]string, len(indexes))
	for i, index := range indexes {
		members[i] = s.value.members.entries.at(index).name
	}
	_, err = removeMembers[set]("spop")(s, members)
	if len(args) == 1 {
		return Bulk(members[0]), err
	}
	return arrayOf(members, Bulk).withKind(KindSet), err
}
