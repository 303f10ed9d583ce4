package keyspace

import (
	"iter"
	"slices"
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

type list struct{ items *tree[string] }

func (list) Type() Type                   { return TypeList }
func (l list) Len() int                   { return l.items.len() }
func (l list) Elements() iter.Seq[string] { return l.items.allFrom(0) }
func (l list) Size() int                  { return l.items.size() }

// insert takes ownership of the elements.
func (l list) insert(i int, elements ...string) list { return list{l.items.insert(i, elements...)} }

func appendToList(v Value, elements []string) (Value, error) {
	return castValueOrEmpty[list](v).push(tail, elements...), nil
}

func (l list) push(end headOrTail, elements ...string) list {
	copies := ownElements(elements)
	if end == tail {
		return l.insert(l.Len(), copies...)
	}
	slices.Reverse(copies)
	return l.insert(0, copies...)
}

func (l list) removeSpan(s indexSpan) list { return list{l.items.removeSpan(s)} }

// chargeEdits charges for n consecutive edits, each at one place of the list.
func (l list) chargeEdits(m Meter, n Work) error { return m.Charge(n * editCost(l.Len(), 1)) }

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
	const elementsPerStep = 128
	var matches []int
	for done := 0; done < n; done += elementsPerStep {
		part := indexSpan{done, min(done+elementsPerStep, n)}.relativeToHead(q.from, l.Len())
		if err := tx.Charge(Work(part.len()) * (listSearchCost + compareCost(len(q.element)))); err != nil {
			return nil, err
		}
		matches = appendMatches(matches[:0], l.items, part, q.element)
		for _, offset := range reverseIfTail(q.from, matches) {
			q.skip--
			if q.skip >= 0 {
				continue
			}
			if err := chargeElements(tx, 1, readCost); err != nil {
				return nil, err
			}
			indexes = append(indexes, part.start+offset)
			if int64(len(indexes)) == q.count {
				return indexes, nil
			}
		}
	}
	return indexes, nil
}

// appendMatches appends the offsets from s.start at which an index range has the element. The range may extend beyond
// the node. Reading the leaves directly is faster than tree.appendSpan.
func appendMatches(offsets []int, t *tree[string], s indexSpan, element string) []int {
	for _, child := range t.children {
		if s.start < child.count && s.end > 0 {
			offsets = appendMatches(offsets, child, s, element)
		}
		s = indexSpan{s.start - child.count, s.end - child.count}
	}
	if len(t.children) > 0 {
		return offsets
	}
	start, end := max(s.start, 0), min(s.end, t.count)
	records := t.items.Record(start)
	for i := start; i < end; i++ {
		if records.Text() == element {
			offsets = append(offsets, i-s.start)
		}
	}
	return offsets
}

func listPush(end headOrTail, tx Tx, args []string) (Reply, error) {
	s, err := loadKey[list](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	if err := s.value.chargeEdits(tx, 1); err != nil {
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
	return Bulk(s.value.items.at(i)), s.tx.Charge(searchCost(s.value.Len()))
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
	if err := s.value.chargeEdits(s.tx, 1); err != nil {
		return Reply{}, err
	}
	s.storeValue(list{s.value.items.replace(i, ownElement(args[1]))}, "lset")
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
	if err := s.value.chargeEdits(tx, 1); err != nil {
		return Reply{}, err
	}
	s.storeValue(s.value.insert(pivot[0]+offset, ownElement(args[3])), "linsert")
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
	elements, err := s.value.items.readSpan(tx, part, readCost)
	return arrayOf(elements, Bulk), err
}

func ltrim(tx Tx, args []string) (Reply, error) {
	s, keep, err := loadListSpan(tx, args)
	if err != nil || !s.exists {
		return OK(), err
	}
	if err := s.value.chargeEdits(tx, 2*cutEdits); err != nil {
		return Reply{}, err
	}
	s.storeValue(s.value.removeSpan(indexSpan{keep.end, s.value.Len()}).removeSpan(indexSpan{0, keep.start}), "ltrim")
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
	if err := tx.Charge(editCost(l.Len(), len(indexes))); err != nil {
		return Reply{}, err
	}
	s.storeValue(list{l.items.removeAll(reverseIfTail(count < 0, indexes))}, "lrem")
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
