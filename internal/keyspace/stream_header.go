package keyspace

import (
	"cmp"
	"math"
)

// XINFO STREAM and XSETID read and write a StreamHeader, so that a client can copy a stream exactly.

func xinfo(tx Tx, args []string) (Reply, error) {
	if subcommand := normalizeKeyword(args[0]); subcommand != "stream" {
		return Reply{}, unsupportedError("xinfo", subcommand)
	}
	s, err := loadKey[stream](tx, args[1])
	if err != nil {
		return Reply{}, err
	}
	if !s.exists {
		return Reply{}, errNoSuchKey
	}
	v := s.value
	var details []Reply
	switch options := args[2:]; {
	case len(options) == 0:
		details, err = v.describeEnds(tx)
	case normalizeKeyword(options[0]) != "full":
		err = xinfoSyntaxError(args[0])
	case len(options) == 1:
		details, err = v.describeEntries(tx, "-1")
	case len(options) == 3 && normalizeKeyword(options[1]) == "count":
		details, err = v.describeEntries(tx, options[2])
	default:
		err = xinfoSyntaxError(args[0])
	}
	blocks := Int((v.entries.len() + v.blockLength() - 1) / v.blockLength())
	info := []Reply{
		Bulk("length"), Int(v.entries.len()),
		Bulk("radix-tree-keys"), blocks,
		Bulk("radix-tree-nodes"), blocks,
		Bulk("last-generated-id"), v.LastID.reply(),
		Bulk("max-deleted-entry-id"), v.MaxDeletedID.reply(),
		Bulk("entries-added"), Int(int64(v.EntriesAdded)),
		Bulk("recorded-first-entry-id"), v.idAtEnd(head).reply(),
	}
	return Map(append(info, details...)...), cmp.Or(err, v.chargeSearches(tx, 1))
}

func xinfoSyntaxError(subcommand string) error {
	return Error("ERR unknown subcommand or wrong number of arguments for '" + subcommand + "'. Try XINFO HELP.")
}

// describeEnds returns the last fields of XINFO STREAM.
func (s stream) describeEnds(tx Tx) ([]Reply, error) {
	fields := []Reply{Bulk("groups"), Int(0)}
	for _, end := range []headOrTail{head, tail} {
		entries, err := s.read(tx, s.spanAtEnd(end, 1))
		if err != nil {
			return nil, err
		}
		var entry Reply
		if len(entries.Elems) > 0 {
			entry = entries.Elems[0]
		}
		fields = append(fields, Bulk(end.pick("first-entry", "last-entry")), entry)
	}
	return fields, nil
}

// describeEntries returns the last fields of XINFO STREAM FULL. A count of 0 means all, a negative one the default.
func (s stream) describeEntries(tx Tx, countArg string) ([]Reply, error) {
	const defaultCount = 10
	count, err := ParseInt(countArg)
	switch {
	case err != nil:
		return nil, err
	case count < 0:
		count = defaultCount
	case count == 0:
		count = math.MaxInt64
	}
	entries, err := s.read(tx, s.spanAtEnd(head, count))
	return []Reply{Bulk("entries"), entries, Bulk("groups"), Array()}, err
}

// parseXsetid parses "ID [ENTRIESADDED n] [MAXDELETEDID ID]". A zero MaxDeletedID means that it stays.
func parseXsetid(args []string) (h StreamHeader, hasEntriesAdded bool, err error) {
	h.LastID, err = ParseStreamID(args[0])
	for args = args[1:]; len(args) > 0 && err == nil; args = args[2:] {
		if len(args) == 1 {
			return h, false, ErrSyntax
		}
		switch normalizeKeyword(args[0]) {
		case "entriesadded":
			var n int64
			if n, err = ParseInt(args[1]); n < 0 {
				err = Error("ERR entries_added must be positive")
			}
			h.EntriesAdded, hasEntriesAdded = uint64(n), true
		case "maxdeletedid":
			if h.MaxDeletedID, err = ParseStreamID(args[1]); err == nil && h.LastID.less(h.MaxDeletedID) {
				err = Error("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
			}
		default:
			err = ErrSyntax
		}
	}
	return h, hasEntriesAdded, err
}

func xsetid(tx Tx, args []string) (Reply, error) {
	h, hasEntriesAdded, err := parseXsetid(args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[stream](tx, args[0])
	v := s.value
	switch err := cmp.Or(err, v.chargeSearches(tx, 1)); {
	case err != nil:
		return Reply{}, err
	case !s.exists:
		return Reply{}, errNoSuchKey
	case h.LastID.less(v.MaxDeletedID):
		return Reply{}, Error("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
	case h.LastID.less(v.idAtEnd(tail)):
		return Reply{}, Error("ERR The ID specified in XSETID is smaller than the target stream top item")
	case hasEntriesAdded && h.EntriesAdded < uint64(v.entries.len()):
		return Reply{}, Error("ERR The entries_added specified in XSETID is smaller than the target stream length")
	}
	v.LastID = h.LastID
	v.MaxDeletedID = cmp.Or(h.MaxDeletedID, v.MaxDeletedID)
	if hasEntriesAdded {
		v.EntriesAdded = h.EntriesAdded
	}
	s.storeValue(v, "xsetid")
	return OK(), nil
}
