package keyspace

import (
	"cmp"
	"iter"
	"strconv"
	"strings"
)

type scanOptions struct {
	cursor   uint64
	count    int
	pattern  string
	only     Type // SCAN
	noValues bool // HSCAN
}

func parseCursor(arg string) (uint64, error) {
	cursor, err := strconv.ParseUint(strings.TrimPrefix(arg, "+"), 10, 64)
	if err != nil {
		return 0, Error("ERR invalid cursor")
	}
	return cursor, nil
}

// parseScan parses the options for scanning a collection of a type, or the database for TypeNone.
func parseScan(scanned Type, cursor uint64, args []string) (scanOptions, error) {
	o := scanOptions{cursor: cursor, count: 10, pattern: "*"}
	for i := 0; i < len(args); i++ {
		switch option, more := normalizeKeyword(args[i]), i+1 < len(args); {
		case option == "count" && more:
			i++
			count, err := ParseInt(args[i])
			if err != nil {
				return o, err
			}
			if count < 1 {
				return o, ErrSyntax
			}
			o.count = clampCount(count, 1<<24)
		case option == "match" && more:
			i++
			o.pattern = args[i]
		case option == "type" && more && scanned == TypeNone:
			i++
			o.only = parseTypeFilter(args[i])
		case option == "novalues" && scanned == TypeHash:
			o.noValues = true
		case option == "novalues":
			return o, Error("ERR NOVALUES option can only be used in HSCAN")
		default:
			return o, ErrSyntax
		}
	}
	return o, checkPattern(o.pattern)
}

// parseTypeFilter maps an unknown name to a Type that no value has. TypeNone would match every key.
func parseTypeFilter(name string) Type {
	if t := ParseType(normalizeKeyword(name)); t.Valid() {
		return t
	}
	return TypeUnknown
}

func scanReply(next uint64, page Reply) Reply { return Array(Bulk(strconv.FormatUint(next, 10)), page) }

func scan(tx Tx, args []string) (Reply, error) {
	cursor, err := parseCursor(args[0])
	if err != nil {
		return Reply{}, err
	}
	o, err := parseScan(TypeNone, cursor, args[1:])
	if err != nil {
		return Reply{}, err
	}
	keys, next, err := tx.Scan(o.cursor, o.count, o.pattern, o.only)
	return scanReply(next, arrayOf(keys, Bulk)), err
}

// scannable is a collection for HSCAN, SSCAN and ZSCAN. Both methods yield names with their values or scores.
type scannable interface {
	collection
	All() iter.Seq2[string, string]
	scanPage(o scanOptions) (entries iter.Seq2[string, string], next uint64)
}

// maxSinglePage is the Size up to which a small collection is returned whole and in order, like a listpack in Redis.
const maxSinglePage = 128 << 10

func scanCollection[V scannable](tx Tx, args []string) (Reply, error) {
	cursor, err := parseCursor(args[1])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[V](tx, args[0])
	if err != nil || !s.exists {
		return scanReply(0, Array()), err
	}
	o, err := parseScan(s.value.Type(), cursor, args[2:])
	if err != nil {
		return Reply{}, err
	}
	return scanPage(tx, s.value, o)
}

func scanPage(tx Tx, c scannable, o scanOptions) (Reply, error) {
	entries, next := c.All(), uint64(0)
	if c.Len() > maxSmall || c.Size() > maxSinglePage {
		if err := tx.Charge(scanPageCost(c.Len())); err != nil {
			return Reply{}, err
		}
		entries, next = c.scanPage(o)
	}
	each := visitCost
	if c.Type() == TypeSortedSet {
		each += formatCost
	}
	var page []Reply
	for name, value := range entries {
		matches, err := MatchMetered(tx, o.pattern, name)
		if err := cmp.Or(err, tx.Charge(each)); err != nil {
			return Reply{}, err
		}
		if !matches {
			continue
		}
		if err := chargeElements(tx, 2, readCost); err != nil {
			return Reply{}, err
		}
		page = append(page, Bulk(name))
		if c.Type() != TypeSet && !o.noValues {
			page = append(page, Bulk(value))
		}
	}
	return scanReply(next, Array(page...)), nil
}

// scanPageCost returns the cost of finding a page in a dict of n entries.
func scanPageCost(n int) Work {
	if n <= maxSmall {
		return Work(n)*readCost + sortCost(n, 0)
	}
	return 2 * searchCost(n)
}

// scanPage returns about o.count entries whose hashes are not below the cursor. Entries with equal hashes share a page,
// so an iteration returns every entry that exists throughout it.
func (d dict[V]) scanPage(o scanOptions, format func(V) string) (entries iter.Seq2[string, string], next uint64) {
	sorted := d.entries
	if d.len() <= maxSmall {
		sorted = d.sortedByHash()
	}
	start := sorted.search(func(e dictEntry[V]) bool { return e.hash >= o.cursor })
	last := sorted.at(min(start+o.count, d.len()) - 1).hash
	if last < sorted.at(d.len()-1).hash {
		next = last + 1
	}
	return func(yield func(string, string) bool) {
		sorted.walk(start, func(e dictEntry[V]) bool { return e.hash <= last && yield(e.name, format(e.value)) })
	}, next
}
