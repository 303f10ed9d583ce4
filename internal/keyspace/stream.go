package keyspace

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

func streamCommands() []Command {
	return []Command{
		{Name: "xadd", Arity: -5, Flags: Write, Keys: oneKey, Run: xadd},
		{Name: "xdel", Arity: -3, Flags: Write, Keys: oneKey, Run: withTypedKey(xdel)},
		{
			Name: "xinfo", Arity: -2, Keys: keyAfterSubcommand, Run: xinfo,
			Subcommands: map[string]int{"stream": -3, "consumers": 4, "groups": 3, "help": 2},
		},
		{Name: "xlen", Arity: 2, Keys: oneKey, Run: withTypedKey(xlen)},
		{Name: "xrange", Arity: -4, Keys: oneKey, Run: bindFirstArgument(xrange, head)},
		{
			Name: "xread", Arity: -4, Keys: KeySpec{Keyword: "streams"}, Run: xread,
			Timeout: xreadTimeout, Awaits: TypeStream,
		},
		{Name: "xrevrange", Arity: -4, Keys: oneKey, Run: bindFirstArgument(xrange, tail)},
		{Name: "xsetid", Arity: -3, Flags: Write, Keys: oneKey, Run: xsetid},
		{Name: "xtrim", Arity: -4, Flags: Write, Keys: oneKey, Run: xtrim},
	}
}

// requestedID is the ID argument of XADD: "MILLIS-SEQ", "MILLIS-*" or "*".
type requestedID struct {
	StreamID
	autoMillis, autoSeq bool
}

func parseRequestedID(arg string) (requestedID, error) {
	if arg == "*" {
		return requestedID{autoMillis: true}, nil
	}
	millis, autoSeq := strings.CutSuffix(arg, "-*")
	if autoSeq {
		arg = millis + "-0"
	}
	id, err := ParseStreamID(arg)
	return requestedID{StreamID: id, autoSeq: autoSeq}, err
}

// resolve returns the ID of the entry that follows last, at a time in Unix milliseconds.
func (r requestedID) resolve(last StreamID, now int64) (StreamID, error) {
	id := r.StreamID
	switch {
	case last == maxStreamID:
		return id, Error("ERR The stream has exhausted the last possible ID, unable to add more items")
	case r.autoMillis && uint64(now) > last.millis:
		id = StreamID{uint64(now), 0}
	case r.autoMillis:
		id = last.next()
	case r.autoSeq && id.millis == last.millis:
		id.seq = last.seq + 1 // an overflow fails the next check
	}
	if !last.less(id) {
		return id, Error("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	}
	return id, nil
}

type xaddArguments struct {
	trim     streamTrim
	noCreate bool
	id       requestedID
	fields   []string // and their values
}

// parseXadd parses the arguments after the key.
func parseXadd(args []string) (a xaddArguments, err error) {
	for len(args) > 0 {
		rest, err := a.trim.parseOption("xadd", args)
		if err != nil {
			return a, err
		}
		if normalizeKeyword(args[0]) == "nomkstream" {
			a.noCreate, rest = true, args[1:]
		}
		if len(rest) == len(args) {
			break
		}
		args = rest
	}
	if len(args) > 0 {
		a.id, err = parseRequestedID(args[0])
		a.fields = args[1:]
	}
	switch err := cmp.Or(err, a.trim.validate()); {
	case err != nil:
		return a, err
	case len(a.fields) == 0 || len(a.fields)%2 != 0:
		return a, arityError("xadd")
	case a.id == requestedID{}:
		return a, Error("ERR The ID specified in XADD must be greater than 0-0")
	case streamEntryBytes(a.fields) > MaxElementBytes:
		return a, Error(CodeTooLarge + " the entry of XADD exceeds 4 MiB")
	}
	return a, nil
}

func xadd(tx Tx, args []string) (Reply, error) {
	a, err := parseXadd(args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[stream](tx, args[0])
	if err != nil || (a.noCreate && !s.exists) {
		return Reply{}, err
	}
	v := s.value
	id, err := a.id.resolve(v.LastID, wallNow(tx))
	if err != nil {
		return Reply{}, err
	}
	if err := tx.Charge(streamAppendCost + CopyCost(streamEntryBytes(a.fields))); err != nil {
		return Reply{}, err
	}
	v.entries = v.entries.append(StreamEntryElement(id, a.fields))
	v.LastID = id
	v.EntriesAdded++
	v, removed, err := a.trim.apply(tx, v)
	if err != nil {
		return Reply{}, err
	}
	s.storeValue(v, "xadd")
	if removed > 0 {
		tx.Notify(ClassStream, "xtrim", s.key)
	}
	return id.reply(), nil
}

func xlen(s keyWithValue[stream], _ []string) (Reply, error) { return Int(s.value.entries.len()), nil }

func xdel(s keyWithValue[stream], args []string) (Reply, error) {
	if !s.exists {
		return Int(0), nil
	}
	v := s.value
	if err := v.chargeSearches(s.tx, len(args)); err != nil {
		return Reply{}, err
	}
	var indexes []int
	for _, arg := range args {
		id, err := ParseStreamID(arg)
		if err != nil {
			return Reply{}, err
		}
		i := v.countBefore(id)
		if i == v.entries.len() || v.entries.idAt(i) != id {
			continue
		}
		indexes = append(indexes, i)
		if v.MaxDeletedID.less(id) {
			v.MaxDeletedID = id
		}
	}
	if len(indexes) == 0 {
		return Int(0), nil
	}
	mergeCost := editCost(v.entries.len(), 1) // of the newest entries into the tree
	if err := s.tx.Charge(sortCost(len(indexes), 0) + mergeCost + editCost(v.entries.len(), len(indexes))); err != nil {
		return Reply{}, err
	}
	slices.Sort(indexes)
	indexes = slices.Compact(indexes)
	v.entries = v.entries.removeAll(indexes)
	s.storeValue(v, "xdel")
	return Int(len(indexes)), nil
}

// parseRangeCount parses "[COUNT n]...". Without the option, the count is unlimited.
func parseRangeCount(args []string) (count int64, err error) {
	count = math.MaxInt64
	for ; len(args) > 0 && err == nil; args = args[2:] {
		if len(args) == 1 || normalizeKeyword(args[0]) != "count" {
			return 0, ErrSyntax
		}
		count, err = ParseInt(args[1])
	}
	return count, err
}

// xrange implements XRANGE and XREVRANGE.
func xrange(from headOrTail, tx Tx, args []string) (Reply, error) {
	first, firstErr := parseStreamBound(from.pick(args[1], args[2]), head)
	last, lastErr := parseStreamBound(from.pick(args[2], args[1]), tail)
	count, countErr := parseRangeCount(args[3:])
	if err := cmp.Or(firstErr, lastErr, countErr); err != nil {
		return Reply{}, err
	}
	s, err := loadKey[stream](tx, args[0])
	if err != nil || !s.exists {
		return Array(), err
	}
	if count <= 0 {
		return nullArray(), nil
	}
	if err := s.value.chargeSearches(tx, 2); err != nil {
		return Reply{}, err
	}
	start := s.value.countBefore(first)
	inRange := max(s.value.countThrough(last)-start, 0)
	part := indexSpan{0, clampCount(count, inRange)}.relativeToHead(from, inRange)
	entries, err := s.value.read(tx, indexSpan{start + part.start, start + part.end})
	reverseIfTail(from, entries.Elems)
	return entries, err
}
