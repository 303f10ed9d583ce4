package keyspace

import (
	"iter"
	"slices"
	"strings"
)

func listCommands() []Command {
	return []Command{
		{Name: "lindex", Arity: 3, Keys: oneKey, Run: withTypedKey(lindex)},
		{Name: "linsert", Arity: 5, Flags: Write, Keys: oneKey, Run: linsert},
		{Name: "llen", Arity: 2, Keys: oneKey, Run: withTypedKey(collectionLength[list])},
		{Name: "lpos", Arity: -3, Keys: oneKey, Run: lpos},
		{Name: "lpush", Arity: -3, Flags: Write, Keys: oneKey, Run: bindFirstArgument(listPush, head)},
		{Name: "lpushx", Arity: -3, Flags: Write, Keys: oneKey, Run: bindFirstArgument(listPushIfExists, head)},
		{Name: "lrange", Arity: 4, Keys: oneKey, Run: lrange},
		{Name: "lrem", Arity: 4, Flags: Write, Keys: oneKey, Run: lrem},
		{Name: "lset", Arity: 4, Flags: Write, Keys: oneKey, Run: withTypedKey(lset)},
		{Name: "ltrim", Arity: 4, Flags: Write, Keys: oneKey, Run: ltrim},
		{Name: "rpush", Arity: -3, Flags: Write, Keys: oneKey, Run: bindFirstArgument(listPush, tail)},
		{Name: "rpushx", Arity: -3, Flags: Write, Keys: oneKey, Run: bindFirstArgument(listPushIfExists, tail)},
	}
}

type list struct {
	items *tree[string]
	bytes int
}

func (list) Type() Type                   { return TypeList }
func (l list) Len() int                   { return l.items.len() }
func (l list) Size() int                  { return treeOverhead + l.Len()*listElementOverhead + l.bytes }
func (l list) Elements() iter.Seq[string] { return l.items.allFrom(0) }

// insert takes ownership of the elements.
func (l list) insert(i int, elements ...string) list {
	for _, element := range elements {
		l.bytes += allocSize(element)
	}
	l.items = l.items.insert(i, elements...)
	return l
}

func appendToList(v Value, elements []string) (Value, error) {
	return castValueOrEmpty[list](v).push(tail, elements...), nil
}

func (l list) push(end headOrTail, elements ...string) list {
	copies := make([]string, len(elements))
	for i, element := range elements {
		copies[i] = strings.Clone(element)
	}
	if end == tail {
		return l.insert(l.Len(), copies...)
	}
	slices.Reverse(copies)
	return l.insert(0, copies...)
}

func (l list) remove(i int) list {
	return list{items: l.items.remove(i), bytes: l.bytes - allocSize(l.items.at(i))}
}

func (l list) removeSpan(s indexSpan) list {
	for range s.len() {
		l = l.remove(s.start)
	}
	return l
}

// trim returns the list reduced to the index range keep. It visits the kept or the removed elements, whichever are
// fewer.
func (l list) trim(tx Tx, keep indexSpan) (list, error) {
	removed := l.Len() - keep.len()
	if keep.len() < removed {
		kept, err := l.items.readSpan(tx, keep)
		return list{}.insert(0, kept...), err
	}
	if err := chargeElementCost(tx, int64(removed)); err != nil {
		return l, err
	}
	return l.removeSpan(indexSpan{keep.end, l.Len()}).removeSpan(indexSpan{0, keep.start}), nil
}

// listSearch describes a search for the occurrences of an element.
type listSearch struct {
	element string
	from    headOrTail
	skip    int64 // matches to ignore
	count   int64 // max matches to return; 0 = all
	maxLen  int64 // max elements to compare; 0 = all
}

// find returns the indexes of the matches in the order of the search.
func (l list) find(tx Tx, q listSearch) (indexes []int, err error) {
	n := l.Len()
	if q.maxLen > 0 {
		n = clampCount(q.maxLen, n)
	}
	for step := 0; step < n && (q.count == 0 || int64(len(indexes)) < q.count); step++ {
		i := indexSpan{step, step + 1}.relativeToHead(q.from, l.Len()).start
		element := l.items.at(i)
		// Bytes are charged at 1/16 of the usual cost, because comparing is far cheaper than allocating.
		if err := tx.Charge(ElementCost + min(len(element), len(q.element))/16); err != nil {
			return nil, err
		}
		if element != q.element {
			continue
		}
		q.skip--
		if q.skip < 0 {
			indexes = append(indexes, i)
		}
	}
	return indexes, nil
}

func listPush(end headOrTail, tx Tx, args []string) (Reply, error) {
	s, err := loadKey[list](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	l := s.value.push(end, args[1:]...)
	s.storeValue(l, end.pick("lpush", "rpush"))
	return Int(l.Len()), nil
}

func listPushIfExists(end headOrTail, tx Tx, args []string) (Reply, error) {
	if !hasKey(tx, args[0]) {
		return Int(0), nil
	}
	return listPush(end, tx, args)
}

func (l list) parseIndex(arg string) (index int, inRange bool, err error) {
	i, err := ParseInt(arg)
	i = absoluteIndex(i, l.Len())
	return int(i), 0 <= i && i < int64(l.Len()), err
}

func lindex(s keyWithValue[list], args []string) (Reply, error) {
	if !s.exists {
		return Reply{}, nil
	}
	i, inRange, err := s.value.parseIndex(args[0])
	if err != nil || !inRange {
		return Reply{}, err
	}
	return Bulk(s.value.items.at(i)), nil
}

func lset(s keyWithValue[list], args []string) (Reply, error) {
	i, inRange, err := s.value.parseIndex(args[0])
	switch {
	case !s.exists:
		return Reply{}, errNoSuchKey
	case err != nil:
		return Reply{}, err
	case !inRange:
		return Reply{}, Error("ERR index out of range")
	}
	s.storeValue(s.value.remove(i).insert(i, strings.Clone(args[1])), "lset")
	return OK(), nil
}

func linsert(tx Tx, args []string) (Reply, error) {
	offset := slices.Index([]string{"before", "after"}, normalizeKeyword(args[1]))
	if offset < 0 {
		return Reply{}, ErrSyntax
	}
	s, err := loadKey[list](tx, args[0])
	if err != nil || !s.exists {
		return Int(0), err
	}
	pivot, err := s.value.find(tx, listSearch{element: args[2], count: 1})
	if err != nil || len(pivot) == 0 {
		return Int(-1), err
	}
	s.storeValue(s.value.insert(pivot[0]+offset, strings.Clone(args[3])), "linsert")
	return Int(s.value.Len() + 1), nil
}

// loadListSpan evaluates "key start stop".
func loadListSpan(tx Tx, args []string) (keyWithValue[list], indexSpan, error) {
	r, err := parseIndexRange(args[1], args[2])
	if err != nil {
		return keyWithValue[list]{}, indexSpan{}, err
	}
	s, err := loadKey[list](tx, args[0])
	return s, r.resolve(s.value.Len()), err
}

func lrange(tx Tx, args []string) (Reply, error) {
	s, part, err := loadListSpan(tx, args)
	if err != nil {
		return Reply{}, err
	}
	elements, err := s.value.items.readSpan(tx, part)
	return arrayOf(elements, Bulk), err
}

func ltrim(tx Tx, args []string) (Reply, error) {
	s, keep, err := loadListSpan(tx, args)
	if err != nil || !s.exists {
		return OK(), err
	}
	l, err := s.value.trim(tx, keep)
	if err != nil {
		return Reply{}, err
	}
	s.storeValue(l, "ltrim")
	return OK(), nil
}

func lrem(tx Tx, args []string) (Reply, error) {
	count, err := parseNegatableInt(args[1])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[list](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	l := s.value
	indexes, err := l.find(tx, listSearch{element: args[2], from: count < 0, count: max(count, -count)})
	if err != nil || len(indexes) == 0 {
		return Int(0), err
	}
	slices.Sort(indexes)
	for _, i := range slices.Backward(indexes) {
		l = l.remove(i)
	}
	s.storeValue(l, "lrem")
	return Int(len(indexes)), nil
}

func parseLpos(args []string) (q listSearch, hasCount bool, err error) {
	q = listSearch{element: args[0], count: 1}
	for args = args[1:]; len(args) > 0 && err == nil; args = args[2:] {
		if len(args) == 1 {
			return q, false, ErrSyntax
		}
		switch normalizeKeyword(args[0]) {
		case "rank":
			var rank int64
			if rank, err = parseNegatableInt(args[1]); err == nil && rank == 0 {
				err = Error("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
					"or use negative to start from the end of the list")
			}
			q.from, q.skip = rank < 0, max(rank, -rank)-1
		case "count":
			hasCount = true
			q.count, err = parseIntAtLeast(args[1], 0, "ERR COUNT can't be negative")
		case "maxlen":
			q.maxLen, err = parseIntAtLeast(args[1], 0, "ERR MAXLEN can't be negative")
		default:
			err = ErrSyntax
		}
	}
	return q, hasCount, err
}

func lpos(tx Tx, args []string) (Reply, error) {
	q, hasCount, err := parseLpos(args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[list](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	indexes, err := s.value.find(tx, q)
	switch {
	case hasCount:
		return arrayOf(indexes, Int), err
	case len(indexes) == 0:
		return Reply{}, err
	}
	return Int(indexes[0]), nil
}
