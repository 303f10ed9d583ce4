package keyspace

import (
	"cmp"
	"sort"
	"strings"
)

// rangeCommands select members of a sorted set by rank, score or name.
func rangeCommands() []Command {
	return []Command{
		{Name: "zcount", Arity: 4, Keys: oneKey, Run: bindFirstArgument(zcount, byScore)},
		{Name: "zlexcount", Arity: 4, Keys: oneKey, Run: bindFirstArgument(zcount, byLex)},
		{Name: "zrange", Arity: -4, Keys: oneKey, Run: bindFirstArgument(zrange, rangeQuery{})},
		{Name: "zrangebylex", Arity: -4, Keys: oneKey, Run: bindFirstArgument(zrange, rangeQuery{by: byLex})},
		{Name: "zrangebyscore", Arity: -4, Keys: oneKey, Run: bindFirstArgument(zrange, rangeQuery{by: byScore})},
		{Name: "zrangestore", Arity: -5, Flags: Write, Keys: twoKeys, Run: zrangestore},
		{Name: "zremrangebylex", Arity: 4, Flags: Write, Keys: oneKey, Run: bindFirstArgument(zremrange, byLex)},
		{Name: "zremrangebyrank", Arity: 4, Flags: Write, Keys: oneKey, Run: bindFirstArgument(zremrange, byRank)},
		{Name: "zremrangebyscore", Arity: 4, Flags: Write, Keys: oneKey, Run: bindFirstArgument(zremrange, byScore)},
		{Name: "zrevrange", Arity: -4, Keys: oneKey, Run: bindFirstArgument(zrange, rangeQuery{by: byRank, from: tail})},
		{Name: "zrevrangebylex", Arity: -4, Keys: oneKey, Run: bindFirstArgument(zrange, rangeQuery{by: byLex, from: tail})},
		{
			Name: "zrevrangebyscore", Arity: -4, Keys: oneKey, Run: bindFirstArgument(zrange,
				rangeQuery{by: byScore, from: tail}),
		},
	}
}

type rangeKind string

const (
	byRank  rangeKind = "byrank"
	byScore rangeKind = "byscore"
	byLex   rangeKind = "bylex"
)

// rangeBound reports whether a member lies after one end of a range.
type rangeBound func(scoredMember) bool

func parseScoreBound(arg string, end headOrTail) (rangeBound, error) {
	arg, exclusive := strings.CutPrefix(arg, "(")
	f, ok := scanFloat(strings.TrimLeft(cmp.Or(arg, "0"), " \t\n\v\f\r")) // strtod, without the checks for scores
	if !ok {
		return nil, Error("ERR min or max is not a float")
	}
	equalIsAfter := exclusive == (end == tail)
	return func(m scoredMember) bool { return m.score > f.value || (equalIsAfter && m.score == f.value) }, nil
}

func parseLexBound(arg string, end headOrTail) (rangeBound, error) {
	if arg == "-" || arg == "+" {
		return func(scoredMember) bool { return arg == "-" }, nil
	}
	if !strings.HasPrefix(arg, "(") && !strings.HasPrefix(arg, "[") {
		return nil, Error("ERR min or max not valid string range item")
	}
	equalIsAfter := (arg[0] == '(') == (end == tail)
	return func(m scoredMember) bool { return m.name > arg[1:] || (equalIsAfter && m.name == arg[1:]) }, nil
}

// resolveRangeToRanks evaluates "key min max" to a span of ranks.
func (by rangeKind) resolveRangeToRanks(tx Tx, args []string) (keyWithValue[sortedSet], indexSpan, error) {
	s, typeErr := loadKey[sortedSet](tx, args[0])
	parse := parseScoreBound
	switch by {
	case byRank:
		r, err := parseIndexRange(args[1], args[2])
		return s, r.resolve(s.value.Len()), cmp.Or(err, typeErr)
	case byLex:
		parse = parseLexBound
	}
	if err := tx.Charge(by.boundCost(s.value, args[1]) + by.boundCost(s.value, args[2])); err != nil {
		return s, indexSpan{}, err
	}
	lower, lowerErr := parse(args[1], head)
	upper, upperErr := parse(args[2], tail)
	if err := cmp.Or(lowerErr, upperErr, typeErr); err != nil {
		return s, indexSpan{}, err
	}
	// If the scores differ, the members are not sorted by name. Redis leaves the result unspecified, but replicas must
	// agree on it. tree.search is avoided because its result would depend on the tree's shape.
	search := func(after rangeBound) int {
		return sort.Search(s.value.Len(), func(i int) bool { return after(s.value.ranks.at(i)) })
	}
	start := search(lower)
	return s, indexSpan{start, max(start, search(upper))}, nil
}

// boundCost returns the cost of parsing one end of a range and finding its rank.
func (by rangeKind) boundCost(z sortedSet, bound string) Work {
	if by == byLex {
		return 2 * z.rankCost(bound)
	}
	return floatCost(bound) + 2*z.rankCost("")
}

func zcount(by rangeKind, tx Tx, args []string) (Reply, error) {
	_, ranks, err := by.resolveRangeToRanks(tx, args)
	return Int(ranks.len()), err
}

func zremrange(by rangeKind, tx Tx, args []string) (Reply, error) {
	s, ranks, err := by.resolveRangeToRanks(tx, args)
	if err != nil {
		return Reply{}, err
	}
	return Int(ranks.len()), removeMembersByRank(s, ranks, "zremrange"+string(by))
}

func removeMembersByRank(s keyWithValue[sortedSet], ranks indexSpan, event string) error {
	if ranks.len() == 0 {
		return nil
	}
	z, err := s.value.removeSpan(s.tx, ranks)
	if err == nil {
		s.storeValue(z, event)
	}
	return err
}

// rangeQuery holds the options of ZRANGE. Older commands such as ZREVRANGEBYSCORE preset the fields by and from instead
// of taking options for them.
type rangeQuery struct {
	by                rangeKind
	from              headOrTail
	store, withScores bool
	offset, count     int64 // a negative count means all
}

func (q *rangeQuery) parse(args []string) error {
	preset := q.by != ""
	q.count = -1
	for i := 0; i < len(args); i++ {
		switch option := normalizeKeyword(args[i]); {
		case option == "withscores" && !q.store:
			q.withScores = true
		case option == "limit" && i+2 < len(args):
			limit, err := parseIndexRange(args[i+1], args[i+2])
			if err != nil {
				return err
			}
			q.offset, q.count = limit.first, limit.last
			i += 2
		case option == "rev" && !preset && q.from == head:
			q.from = tail
		case (option == "byscore" || option == "bylex") && q.by == "":
			q.by = rangeKind(option)
		default:
			return ErrSyntax
		}
	}
	switch q.by = cmp.Or(q.by, byRank); {
	case q.by == byRank && q.count != -1:
		return ErrSyntax + ", LIMIT is only supported in combination with either BYSCORE or BYLEX"
	case q.by == byLex && q.withScores:
		return ErrSyntax + ", WITHSCORES not supported in combination with BYLEX"
	}
	return nil
}

// applyLimit narrows ranks, a range within a sorted set of n members, according to the query's direction and LIMIT
// option.
func (q *rangeQuery) applyLimit(ranks indexSpan, n int) indexSpan {
	if q.by == byRank {
		return ranks.relativeToHead(q.from, n)
	}
	if q.offset < 0 {
		return indexSpan{}
	}
	ranks = ranks.relativeToHead(q.from, n)
	ranks.start += clampCount(q.offset, ranks.len())
	if q.count >= 0 {
		ranks.end = ranks.start + clampCount(q.count, ranks.len())
	}
	return ranks.relativeToHead(q.from, n)
}

// run evaluates "key start stop [option...]".
func (q *rangeQuery) run(tx Tx, args []string) ([]scoredMember, error) {
	if err := q.parse(args[3:]); err != nil {
		return nil, err
	}
	if q.from == tail && q.by != byRank {
		args = []string{args[0], args[2], args[1]}
	}
	s, ranks, err := q.by.resolveRangeToRanks(tx, args)
	if err != nil {
		return nil, err
	}
	members, err := s.value.ranks.readSpan(tx, q.applyLimit(ranks, s.value.Len()), memberCost(q.withScores))
	return reverseIfTail(q.from, members), err
}

func zrange(q rangeQuery, tx Tx, args []string) (Reply, error) {
	members, err := q.run(tx, args)
	return membersReply(members, q.withScores), err
}

func zrangestore(tx Tx, args []string) (Reply, error) {
	q := rangeQuery{store: true}
	members, err := q.run(tx, args[1:])
	if err != nil {
		return Reply{}, err
	}
	return storeSortedSet(tx, args[0], members, "zrangestore")
}

func storeSortedSet(tx Tx, key string, members []scoredMember, event string) (Reply, error) {
	z, err := newSortedSet(tx, members)
	if err != nil {
		return Reply{}, err
	}
	return storeCollectionAtKey(tx, key, z, event), nil
}
