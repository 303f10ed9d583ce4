package keyspace

import (
	"errors"
	"math"
	"slices"
	"strings"
	"time"
)

// errNoBlock is the result of [Command.Timeout] for an XREAD without BLOCK.
var errNoBlock = errors.New("the command does not block")

type xreadArguments struct {
	count     int64 // for each stream
	blocks    bool
	timeout   time.Duration
	keys, ids []string
}

func parseXread(args []string) (a xreadArguments, err error) {
	a.count = math.MaxInt64
	for ; len(args) > 0 && err == nil; args = args[2:] {
		switch option, values := normalizeKeyword(args[0]), args[1:]; {
		case option == "noack", option == "group" && len(values) > 1, option == "claim" && len(values) > 0:
			return a, Error("ERR The " + strings.ToUpper(option) +
				" option is only supported by XREADGROUP. You called XREAD instead.")
		case len(values) == 0:
			return a, ErrSyntax
		case option == "block":
			a.blocks = true
			a.timeout, err = parseTimeoutMillis(values[0])
		case option == "count":
			if a.count, err = ParseInt(values[0]); a.count <= 0 {
				a.count = math.MaxInt64
			}
		case option != "streams":
			return a, ErrSyntax
		case len(values)%2 != 0:
			return a, Error("ERR Unbalanced 'xread' list of streams: " +
				"for each stream key an ID, '+', or '$' must be specified.")
		default:
			a.keys, a.ids = values[:len(values)/2], values[len(values)/2:]
			return a, nil
		}
	}
	if err == nil {
		err = ErrSyntax
	}
	return a, err
}

func parseTimeoutMillis(arg string) (time.Duration, error) {
	millis, err := ParseInt(arg)
	if err != nil {
		return 0, Error("ERR timeout is not an integer or out of range")
	}
	return timeoutOfMillis(millis)
}

func xreadTimeout(args []string) (time.Duration, error) {
	a, err := parseXread(args)
	if err == nil && !a.blocks {
		return 0, errNoBlock
	}
	return a.timeout, err
}

// unread returns the entries that follow an ID argument of XREAD.
func (s stream) unread(m Meter, arg string) (indexSpan, error) {
	switch arg {
	case "$":
		return indexSpan{}, nil
	case "+":
		return s.spanAtEnd(tail, 1), nil
	case ">":
		return indexSpan{}, Error("ERR The > ID can be specified only when calling XREADGROUP " +
			"using the GROUP <group> <consumer> option.")
	}
	id, err := ParseStreamID(arg)
	if err != nil {
		return indexSpan{}, err
	}
	return indexSpan{s.countThrough(id), s.entries.len()}, s.chargeSearches(m, 1)
}

// xread never blocks. With BLOCK, its null reply has the last ID of each stream in Elems, for [ResolveLastIDs].
func xread(tx Tx, args []string) (Reply, error) {
	a, err := parseXread(args)
	if err != nil {
		return Reply{}, err
	}
	var found []Reply
	var lastIDs []StreamID
	for i, key := range a.keys {
		s, err := loadKey[stream](tx, key)
		if err != nil {
			return Reply{}, err
		}
		lastIDs = append(lastIDs, s.value.LastID)
		part, err := s.value.unread(tx, a.ids[i])
		if err != nil {
			return Reply{}, err
		}
		if part.len() == 0 {
			continue
		}
		entries, err := s.value.read(tx, indexSpan{part.start, part.start + clampCount(a.count, part.len())})
		if err != nil {
			return Reply{}, err
		}
		found = append(found, Bulk(key), entries)
	}
	switch {
	case len(found) > 0:
		return Reply{Kind: KindPairMap, Elems: found}, nil
	case a.blocks:
		if err := chargeElements(tx, int64(len(lastIDs)), formatCost); err != nil {
			return Reply{}, err
		}
		return arrayOf(lastIDs, StreamID.reply).withKind(KindNullArray), nil
	}
	return nullArray(), nil
}

// ResolveLastIDs returns the arguments with which to repeat an XREAD BLOCK that has replied null. Each "$" becomes the
// ID that it stood for in that run, so that the repetition returns the entries that were added since.
func ResolveLastIDs(args []string, null Reply) []string {
	args = slices.Clone(args)
	ids := args[len(args)-len(null.Elems):]
	for i, id := range ids {
		if id == "$" {
			ids[i] = null.Elems[i].Str
		}
	}
	return args
}
