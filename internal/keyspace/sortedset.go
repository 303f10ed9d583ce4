package keyspace

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
)

func sortedSetCommands() []Command {
	return []Command{
		{Name: "zadd", Arity: -4, Flags: Write, Keys: oneKey, Run: bindFirstArgument(zadd, zaddOptions{})},
		{Name: "zcard", Arity: 2, Keys: oneKey, Run: withTypedKey(collectionLength[sortedSet])},
		{Name: "zincrby", Arity: 4, Flags: Write, Keys: oneKey, Run: bindFirstArgument(zadd, zaddOptions{incr: true})},
		{Name: "zmscore", Arity: -3, Keys: oneKey, Run: withTypedKey(zmscore)},
		{
			Name: "zrandmember", Arity: -2, Flags: Random, Keys: oneKey, Run: bindFirstArgument(randomMembers[sortedSet],
				"withscores"),
		},
		{Name: "zrank", Arity: -3, Keys: oneKey, Run: bindFirstArgument(zrank, head)},
		{Name: "zrem", Arity: -3, Flags: Write, Keys: oneKey, Run: withTypedKey(removeMembers[sortedSet]("zrem"))},
		{Name: "zrevrank", Arity: -3, Keys: oneKey, Run: bindFirstArgument(zrank, tail)},
		{Name: "zscan", Arity: -3, Keys: oneKey, Run: scanCollection[sortedSet]},
		{Name: "zscore", Arity: 3, Keys: oneKey, Run: withTypedKey(zscore)},
	}
}

// scoredMember is a member of a sorted set. The score is never NaN.
type scoredMember struct {
	name  string
	score float64
}

func (m scoredMember) compare(other scoredMember) int {
	if m.score != other.score {
		return cmp.Compare(m.score, other.score)
	}
	return strings.Compare(m.name, other.name)
}

func (m scoredMember) nameReply() Reply  { return Bulk(m.name) }
func (m scoredMember) scoreReply() Reply { return doubleReply(m.score) }

func membersReply(members []scoredMember, withScores bool) Reply {
	if withScores {
		return pairsReply(members, scoredMember.nameReply, scoredMember.scoreReply)
	}
	return arrayOf(members, scoredMember.nameReply)
}

type sortedSet struct {
	scores dict[float64] // snapshots do not preserve this dict's insertion order, so no command may depend on it
	ranks  *tree[scoredMember]
}

func (sortedSet) Type() Type                   { return TypeSortedSet }
func (z sortedSet) Len() int                   { return z.ranks.len() }
func (z sortedSet) Elements() iter.Seq[string] { return flattenPairs(z.All()) }
func (z sortedSet) nameReplyAt(i int) Reply    { return z.ranks.at(i).nameReply() }
func (z sortedSet) valueReplyAt(i int) Reply   { return z.ranks.at(i).scoreReply() }

func (z sortedSet) Size() int {
	return 2*treeOverhead + z.Len()*scoredMemberOverhead + z.scores.nameBytes
}

func (z sortedSet) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		z.ranks.walk(0, func(m scoredMember) bool { return yield(m.name, FormatFloat(m.score)) })
	}
}

func (z sortedSet) scanPage(o scanOptions) (iter.Seq2[string, string], uint64) {
	return z.scores.scanPage(o, FormatFloat)
}

func (z sortedSet) rank(m scoredMember) int {
	return z.ranks.search(func(other scoredMember) bool { return other.compare(m) >= 0 })
}

// put takes ownership of the name.
func (z sortedSet) put(m scoredMember) sortedSet {
	if m.score == 0 {
		m.score = 0 // turns -0 into 0, as a listpack in Redis does
	}
	if i, found := z.scores.find(m.name); found {
		old := z.scores.entries.at(i)
		m.name = old.name // both indexes share one string
		z.scores, z.ranks = z.scores.replace(i, m.score), z.ranks.remove(z.rank(scoredMember{old.name, old.value}))
	} else {
		z.scores = z.scores.insert(i, m.name, m.score)
	}
	z.ranks = z.ranks.insert(z.rank(m), m)
	return z
}

func (z sortedSet) remove(name string) sortedSet {
	if i, found := z.scores.find(name); found {
		z.ranks = z.ranks.remove(z.rank(scoredMember{name, z.scores.entries.at(i).value}))
		z.scores = z.scores.remove(i)
	}
	return z
}

func appendToSortedSet(v Value, elements []string) (Value, error) {
	return castValueOrEmpty[sortedSet](v).appendUniquePairs(elements)
}

func (z sortedSet) appendUniquePairs(pairs []string) (Value, error) {
	want := z.Len() + len(pairs)/2
	for pair := range slices.Chunk(pairs, 2) {
		score, err := parseFloat(pair[1])
		if err != nil {
			return nil, err
		}
		z = z.put(scoredMember{strings.Clone(pair[0]), score})
	}
	if z.Len() != want {
		return nil, errDuplicate
	}
	return z, nil
}

type zaddOptions struct {
	conditionalUpdateFlags
	ch, incr bool
}

// parse adds the leading options to o and returns the members that follow them.
func (o *zaddOptions) parse(args []string) ([]scoredMember, error) {
	for ; len(args) > 0; args = args[1:] {
		if option := normalizeKeyword(args[0]); option == "ch" {
			o.ch = true
		} else if option == "incr" {
			o.incr = true
		} else if !o.parseOption(option) {
			break
		}
	}
	switch {
	case len(args) == 0 || len(args)%2 != 0:
		return nil, ErrSyntax
	case o.nx && o.xx:
		return nil, Error("ERR XX and NX options at the same time are not compatible")
	case o.nx && o.gt, o.nx && o.lt, o.gt && o.lt:
		return nil, Error("ERR GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && len(args) > 2:
		return nil, Error("ERR INCR option supports a single increment-element pair")
	}
	members := make([]scoredMember, 0, len(args)/2)
	for pair := range slices.Chunk(args, 2) {
		score, err := parseFloat(pair[0])
		if err != nil {
			return nil, err
		}
		members = append(members, scoredMember{strings.Clone(pair[1]), score})
	}
	return members, nil
}

// allowsScore reports whether ZADD's NX, XX, GT and LT options allow the score next. It allows NaN, so that the caller
// can report that error.
func (c conditionalUpdateFlags) allowsScore(current float64, exists bool, next float64) bool {
	if !exists {
		return !c.xx
	}
	switch {
	case c.nx, c.gt && next <= current, c.lt && next >= current:
		return false
	default:
		return true
	}
}

func zadd(opts zaddOptions, tx Tx, args []string) (Reply, error) {
	members, err := opts.parse(args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[sortedSet](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	if opts.incr {
		return incrementScore(s, members[0], opts.conditionalUpdateFlags)
	}
	z, changed := s.value, 0
	for _, m := range members {
		if old, found := z.scores.get(m.name); opts.allowsScore(old, found, m.score) && (!found || old != m.score) {
			z = z.put(m)
			changed++
		}
	}
	if changed > 0 {
		s.storeValue(z, "zadd")
	}
	if opts.ch {
		return Int(changed), nil
	}
	return Int(z.Len() - s.value.Len()), nil
}

func incrementScore(s keyWithValue[sortedSet], m scoredMember, c conditionalUpdateFlags) (Reply, error) {
	old, found := s.value.scores.get(m.name)
	if found {
		m.score += old
	}
	switch {
	case !c.allowsScore(old, found, m.score):
		return Reply{}, nil
	case math.IsNaN(m.score):
		return Reply{}, Error("ERR resulting score is not a number (NaN)")
	case !found || old != m.score:
		s.storeValue(s.value.put(m), "zincr")
	}
	return m.scoreReply(), nil
}

func (z sortedSet) scoreOrNull(name string) Reply {
	if score, found := z.scores.get(name); found {
		return doubleReply(score)
	}
	return Reply{}
}

func zscore(s keyWithValue[sortedSet], args []string) (Reply, error) {
	return s.value.scoreOrNull(args[0]), nil
}

func zmscore(s keyWithValue[sortedSet], args []string) (Reply, error) {
	return arrayOf(args, s.value.scoreOrNull), nil
}

func zrank(from headOrTail, tx Tx, args []string) (Reply, error) {
	withScore := len(args) == 3
	if len(args) > 3 {
		return Reply{}, arityError(from.pick("zrank", "zrevrank"))
	}
	if withScore && normalizeKeyword(args[2]) != "withscore" {
		return Reply{}, ErrSyntax
	}
	s, err := loadKey[sortedSet](tx, args[0])
	score, found := s.value.scores.get(args[1])
	switch {
	case !found && withScore:
		return nullArray(), err
	case !found:
		return Reply{}, err
	}
	rank := s.value.rank(scoredMember{args[1], score})
	if from == tail {
		rank = s.value.Len() - 1 - rank
	}
	if withScore {
		return Array(Int(rank), doubleReply(score)), nil
	}
	return Int(rank), nil
}
