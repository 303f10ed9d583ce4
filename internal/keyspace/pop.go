package keyspace

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"time"
)

// popCommands take elements from an end of a list or sorted set.
func popCommands() []Command {
	allButLast := KeySpec{First: 1, Last: -2, Step: 1}
	return []Command{
		{
			Name: "blmove", Arity: 6, Flags: Write, Keys: twoKeys, Run: lmove,
			Timeout: parseTrailingTimeout, Awaits: TypeList,
		},
		{
			Name: "blmpop", Arity: -5, Flags: Write, Keys: KeySpec{NumKeys: 2}, Run: blmpop,
			Timeout: parseLeadingTimeout, Awaits: TypeList,
		},
		{
			Name: "blpop", Arity: -3, Flags: Write, Keys: allButLast, Run: bindFirstArgument(blockingListPop, head),
			Timeout: parseTrailingTimeout, Awaits: TypeList,
		},
		{
			Name: "brpop", Arity: -3, Flags: Write, Keys: allButLast, Run: bindFirstArgument(blockingListPop, tail),
			Timeout: parseTrailingTimeout, Awaits: TypeList,
		},
		{
			Name: "brpoplpush", Arity: 4, Flags: Write, Keys: twoKeys, Run: rpoplpush,
			Timeout: parseTrailingTimeout, Awaits: TypeList,
		},
		{
			Name: "bzmpop", Arity: -5, Flags: Write, Keys: KeySpec{NumKeys: 2}, Run: bzmpop,
			Timeout: parseLeadingTimeout, Awaits: TypeSortedSet,
		},
		{
			Name: "bzpopmax", Arity: -3, Flags: Write, Keys: allButLast, Run: bindFirstArgument(bzpop, tail),
			Timeout: parseTrailingTimeout, Awaits: TypeSortedSet,
		},
		{
			Name: "bzpopmin", Arity: -3, Flags: Write, Keys: allButLast, Run: bindFirstArgument(bzpop, head),
			Timeout: parseTrailingTimeout, Awaits: TypeSortedSet,
		},
		{Name: "lmove", Arity: 5, Flags: Write, Keys: twoKeys, Run: lmove},
		{Name: "lmpop", Arity: -4, Flags: Write, Keys: KeySpec{NumKeys: 1}, Run: bindFirstArgument(lmpop, "0")},
		{Name: "lpop", Arity: -2, Flags: Write, Keys: oneKey, Run: bindFirstArgument(listPop, head)},
		{Name: "rpop", Arity: -2, Flags: Write, Keys: oneKey, Run: bindFirstArgument(listPop, tail)},
		{Name: "rpoplpush", Arity: 3, Flags: Write, Keys: twoKeys, Run: rpoplpush},
		{Name: "zmpop", Arity: -4, Flags: Write, Keys: KeySpec{NumKeys: 1}, Run: bindFirstArgument(zmpop, "0")},
		{Name: "zpopmax", Arity: -2, Flags: Write, Keys: oneKey, Run: bindFirstArgument(zpop, tail)},
		{Name: "zpopmin", Arity: -2, Flags: Write, Keys: oneKey, Run: bindFirstArgument(zpop, head)},
	}
}

const (
	errNumKeys         Error = "ERR numkeys should be greater than 0"
	errTimeoutRange    Error = "ERR timeout is out of range"
	errNegativeTimeout Error = "ERR timeout is negative"
)

// maxTimeoutMillis is a century. Longer timeouts are shortened to it, so that deadlines do not overflow.
const maxTimeoutMillis = 100 * 365 * 24 * 3600 * 1000

func parseLeadingTimeout(args []string) (time.Duration, error) { return parseTimeout(args[0]) }
func parseTrailingTimeout(args []string) (time.Duration, error) {
	return parseTimeout(args[len(args)-1])
}

// parseTimeout rounds seconds up to milliseconds.
func parseTimeout(arg string) (time.Duration, error) {
	seconds, err := parseLongDouble(arg)
	if err != nil {
		return 0, Error("ERR timeout is not a float or out of range")
	}
	product := seconds.Mul(seconds, big.NewFloat(1000))
	millis, _ := product.Int64() // saturates, and rounds towards zero
	if product.Sign() > 0 && !product.IsInt() && millis < math.MaxInt64 {
		millis++
	}
	return timeoutOfMillis(millis)
}

func timeoutOfMillis(millis int64) (time.Duration, error) {
	switch {
	case millis < 0:
		return 0, errNegativeTimeout
	case millis > math.MaxInt64-maxTimeoutMillis: // Redis adds the time
		return 0, errTimeoutRange
	}
	return time.Duration(min(millis, maxTimeoutMillis)) * time.Millisecond, nil
}

// checkTimeout validates the timeout of a blocking command.
func checkTimeout(m Meter, arg string) error {
	if err := m.Charge(longDoubleCost(arg)); err != nil {
		return err
	}
	_, err := parseTimeout(arg)
	return err
}

// parsePopCount parses "[count]".
func parsePopCount(args []string) (int64, error) {
	switch len(args) {
	case 0:
		return 1, nil
	case 1:
		return parseIntAtLeast(args[0], 0, errNegative)
	}
	return 0, ErrSyntax
}

func parseHeadOrTail(t Type, arg string) (headOrTail, error) {
	names := []string{"left", "right"}
	if t == TypeSortedSet {
		names = []string{"min", "max"}
	}
	i := slices.Index(names, normalizeKeyword(arg))
	if i < 0 {
		return head, ErrSyntax
	}
	return i == 1, nil
}

// popRequest is a parsed pop command. It pops from the first of its keys that exists.
type popRequest struct {
	keys  []string
	end   headOrTail
	count int64
}

// parseMultiPop parses "numkeys key... side [COUNT count]", and validates the timeout.
func parseMultiPop(m Meter, t Type, timeout string, args []string) (r popRequest, err error) {
	n, err := parseIntAtLeast(args[0], 1, errNumKeys)
	if err != nil {
		return r, err
	}
	if n > int64(len(args)-2) {
		return r, ErrSyntax
	}
	r = popRequest{keys: args[1 : 1+n], count: 1}
	if r.end, err = parseHeadOrTail(t, args[1+n]); err != nil {
		return r, err
	}
	options := args[2+n:]
	if len(options) >= 2 && normalizeKeyword(options[0]) == "count" {
		if r.count, err = parseIntAtLeast(options[1], 1, "ERR count should be greater than 0"); err != nil {
			return r, err
		}
		options = options[2:]
	}
	if len(options) > 0 {
		return r, ErrSyntax
	}
	return r, checkTimeout(m, timeout)
}

// indexSpan returns the indexes to pop from n elements.
func (r popRequest) indexSpan(n int) indexSpan {
	return indexSpan{0, clampCount(r.count, n)}.relativeToHead(r.end, n)
}

// popFromList pops from a list. It returns the key with its value before the pop, and the popped elements.
func (r popRequest) popFromList(tx Tx) (keyWithValue[list], []string, error) {
	s, err := loadFirstExisting[list](tx, r.keys)
	if err != nil {
		return s, nil, err
	}
	part := r.indexSpan(s.value.Len())
	if err := s.value.chargeEdits(tx, min(Work(part.len()), cutEdits)); err != nil {
		return s, nil, err
	}
	elements, err := s.value.items.readSpan(tx, part, readCost)
	if len(elements) > 0 {
		s.storeValue(s.value.removeSpan(part), r.end.pick("lpop", "rpop"))
	}
	return s, reverseIfTail(r.end, elements), err
}

func (r popRequest) popFromSortedSet(tx Tx) (keyWithValue[sortedSet], []scoredMember, error) {
	s, err := loadFirstExisting[sortedSet](tx, r.keys)
	if err != nil {
		return s, nil, err
	}
	part := r.indexSpan(s.value.Len())
	members, err := s.value.ranks.readSpan(tx, part, readCost+formatCost)
	if err != nil {
		return s, nil, err
	}
	if err := removeMembersByRank(s, part, r.end.pick("zpopmin", "zpopmax")); err != nil {
		return s, nil, err
	}
	return s, reverseIfTail(r.end, members), nil
}

// reverseIfTail reverses ascending items in place if they are wanted from the tail.
func reverseIfTail[T any](end headOrTail, items []T) []T {
	if end == tail {
		slices.Reverse(items)
	}
	return items
}

func listPop(end headOrTail, tx Tx, args []string) (Reply, error) {
	if len(args) > 2 {
		return Reply{}, arityError(end.pick("lpop", "rpop"))
	}
	count, err := parsePopCount(args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, elements, err := popRequest{args[:1], end, count}.popFromList(tx)
	switch {
	case err != nil:
		return Reply{}, err
	case !s.exists && len(args) == 1:
		return Reply{}, nil
	case !s.exists:
		return nullArray(), nil
	case len(args) == 1:
		return Bulk(elements[0]), nil
	}
	return arrayOf(elements, Bulk), nil
}

func blockingListPop(end headOrTail, tx Tx, args []string) (Reply, error) {
	if err := checkTimeout(tx, args[len(args)-1]); err != nil {
		return Reply{}, err
	}
	s, elements, err := popRequest{args[:len(args)-1], end, 1}.popFromList(tx)
	if len(elements) == 0 {
		return nullArray(), err
	}
	return Array(Bulk(s.key), Bulk(elements[0])), nil
}

func blmpop(tx Tx, args []string) (Reply, error) { return lmpop(args[0], tx, args[1:]) }

func lmpop(timeout string, tx Tx, args []string) (Reply, error) {
	r, err := parseMultiPop(tx, TypeList, timeout, args)
	if err != nil {
		return Reply{}, err
	}
	s, elements, err := r.popFromList(tx)
	if len(elements) == 0 {
		return nullArray(), err
	}
	return Array(Bulk(s.key), arrayOf(elements, Bulk)), nil
}

func rpoplpush(tx Tx, args []string) (Reply, error) {
	return lmove(tx, slices.Concat(args[:2], []string{"right", "left"}, args[2:]))
}

// lmove implements "source destination from to [timeout]".
func lmove(tx Tx, args []string) (Reply, error) {
	from, fromErr := parseHeadOrTail(TypeList, args[2])
	to, toErr := parseHeadOrTail(TypeList, args[3])
	err := cmp.Or(fromErr, toErr)
	if err == nil && len(args) > 4 {
		err = checkTimeout(tx, args[4])
	}
	if err != nil {
		return Reply{}, err
	}
	source, err := loadKey[list](tx, args[0])
	if err != nil || !source.exists {
		return Reply{}, err
	}
	target, err := loadKey[list](tx, args[1])
	if err != nil {
		return Reply{}, err
	}
	if err := cmp.Or(source.value.chargeEdits(tx, 1), target.value.chargeEdits(tx, 1)); err != nil {
		return Reply{}, err
	}
	part := indexSpan{0, 1}.relativeToHead(from, source.value.Len())
	element, rest := source.value.items.at(part.start), source.value.removeSpan(part)
	if source.key == target.key {
		target.value = rest
	}
	pushed := target.value.insert(indexSpan{}.relativeToHead(to, target.value.Len()).start, element)
	if source.key == target.key {
		rest = pushed
	}
	target.storeValue(pushed, to.pick("lpush", "rpush"))
	source.storeValue(rest, from.pick("lpop", "rpop"))
	return Bulk(element), nil
}

func zpop(end headOrTail, tx Tx, args []string) (Reply, error) {
	count, err := parsePopCount(args[1:])
	if err != nil {
		return Reply{}, err
	}
	_, members, err := popRequest{args[:1], end, count}.popFromSortedSet(tx)
	if len(args) == 1 {
		return membersReply(members, true).withKind(KindArray), err
	}
	return membersReply(members, true), err
}

func bzpop(end headOrTail, tx Tx, args []string) (Reply, error) {
	if err := checkTimeout(tx, args[len(args)-1]); err != nil {
		return Reply{}, err
	}
	s, members, err := popRequest{args[:len(args)-1], end, 1}.popFromSortedSet(tx)
	if len(members) == 0 {
		return nullArray(), err
	}
	return Array(Bulk(s.key), members[0].nameReply(), members[0].scoreReply()), nil
}

func bzmpop(tx Tx, args []string) (Reply, error) { return zmpop(args[0], tx, args[1:]) }

func zmpop(timeout string, tx Tx, args []string) (Reply, error) {
	r, err := parseMultiPop(tx, TypeSortedSet, timeout, args)
	if err != nil {
		return Reply{}, err
	}
	s, members, err := r.popFromSortedSet(tx)
	if len(members) == 0 {
		return nullArray(), err
	}
	return Array(Bulk(s.key),
		arrayOf(members, func(m scoredMember) Reply { return Array(m.nameReply(), m.scoreReply()) })), nil
}
