package keyspace

import (
	"cmp"
	"iter"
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

// memberCost returns the cost of each member of a membersReply.
func memberCost(withScores bool) Work {
	if withScores {
		return readCost + formatCost
	}
	return readCost
}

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

func (sortedSet) Type() Type                 { return TypeSortedSet }
func (z sortedSet) Len() int                 { return z.ranks.len() }
func (z sortedSet) nameReplyAt(i int) Reply  { return z.ranks.at(i).nameReply() }
func (z sortedSet) valueReplyAt(i int) Reply { return z.ranks.at(i).scoreReply() }

func (z sortedSet) Size() int { return sortedSetOverhead + z.scores.entries.size() + z.ranks.size() }

func (z sortedSet) Elements() iter.Seq[string] {
	return func(yield func(string) bool) {
		z.ranks.walk(0, func(m scoredMember) bool { return yield(m.name) && yield(ScoreElement(m.score)) })
	}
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

// rankCost returns the cost of rank.
func (z sortedSet) rankCost(name string) Work {
	return searchCost(z.Len()) + log2(z.Len())*(levelCost+compareCost(len(name))) // equal scores make it read the names
}

// newScoredMember turns the score -0 into 0, as a listpack in Redis does.
func newScoredMember(name string, score float64) scoredMember {
	if score == 0 {
		return scoredMember{name, 0}
	}
	return scoredMember{name, score}
}

func scoreEntries(members []scoredMember) []dictEntry[float64] {
	entries := make([]dictEntry[float64], len(members))
	for i, m := range members {
		entries[i] = dictEntry[float64]{name: m.name, value: m.score}
	}
	return entries
}

func totalNameBytes(members []scoredMember) (bytes int) {
	for _, m := range members {
		bytes += len(m.name)
	}
	return bytes
}

// newSortedSet takes ownership of members with distinct names.
func newSortedSet(m Meter, members []scoredMember) (sortedSet, error) {
	bytes := totalNameBytes(members)
	if err := m.Charge(newDictCost(len(members), bytes) + sortCost(len(members), bytes)); err != nil {
		return sortedSet{}, err
	}
	for i, member := range members {
		members[i] = newScoredMember(member.name, member.score)
	}
	slices.SortFunc(members, scoredMember.compare)
	scores, err := dict[float64]{}.appendUnique(scoreEntries(members))
	return sortedSet{scores: scores, ranks: newTree(members)}, err
}

// newDictCost returns the cost of building the dict of n members whose names have the given total length.
func newDictCost(n, nameBytes int) Work {
	return Work(n)*insertCost + Work(nameBytes)*nameByteCost + sortCost(n, 0)
}

// putAll takes ownership of members with distinct names. old lists those that exist, with their current scores.
func (z sortedSet) putAll(m Meter, members, old []scoredMember) (_ sortedSet, err error) {
	if z.Len() == 0 {
		return newSortedSet(m, members)
	}
	if z.scores, err = z.scores.putAll(m, scoreEntries(members)); err != nil {
		return z, err
	}
	if z, err = z.removeRanks(m, old); err != nil {
		return z, err
	}
	if err := z.chargeRankEdits(m, members); err != nil {
		return z, err
	}
	slices.SortFunc(members, scoredMember.compare)
	edits := make([]edit[scoredMember], len(members))
	for i, member := range members {
		rank := z.rank(member)
		edits[i] = edit[scoredMember]{indexSpan{rank, rank}, members[i : i+1]}
	}
	z.ranks = z.ranks.edit(edits...)
	return z, nil
}

// chargeRankEdits charges for adding members to z.ranks, or for removing them.
func (z sortedSet) chargeRankEdits(m Meter, members []scoredMember) error {
	work := sortCost(len(members), totalNameBytes(members)) + editCost(z.Len(), len(members))
	for _, member := range members {
		work += z.rankCost(member.name)
	}
	return m.Charge(work)
}

// removeRanks removes existing members from z.ranks alone.
func (z sortedSet) removeRanks(m Meter, members []scoredMember) (sortedSet, error) {
	if len(members) == 0 {
		return z, nil
	}
	if err := z.chargeRankEdits(m, members); err != nil {
		return z, err
	}
	ranks := make([]int, len(members))
	for i, member := range members {
		ranks[i] = z.rank(member)
	}
	slices.Sort(ranks)
	z.ranks = z.ranks.removeAll(ranks)
	return z, nil
}

func (z sortedSet) removeAll(m Meter, names []string) (sortedSet, error) {
	scores, removed, err := z.scores.removeAll(m, names)
	if err != nil {
		return z, err
	}
	members := make([]scoredMember, len(removed))
	for i, e := range removed {
		members[i] = scoredMember{e.name, e.value}
	}
	z.scores = scores
	return z.removeRanks(m, members)
}

// parseScoredMembers copies the alternating members and scores of [Value.Elements].
func parseScoredMembers(elements []string) ([]scoredMember, error) {
	if len(elements)%2 != 0 {
		return nil, errElementCount
	}
	members := make([]scoredMember, 0, len(elements)/2)
	for pair := range slices.Chunk(elements, 2) {
		score, err := ParseScoreElement(pair[1])
		if err != nil {
			return nil, err
		}
		members = append(members, newScoredMember(ownElement(pair[0]), score))
	}
	return members, nil
}

func appendToSortedSet(v Value, elements []string) (Value, error) {
	members, err := parseScoredMembers(elements)
	if err != nil {
		return nil, err
	}
	z, err := castValueOrEmpty[sortedSet](v).putAll(Unmetered{}, members, nil)
	if err == nil && z.scores.len() != z.Len() {
		return nil, errDuplicate
	}
	return z, err
}

func (z sortedSet) scoreOrNull(name string) Reply {
	if score, found := z.scores.get(name); found {
		return doubleReply(score)
	}
	return Reply{}
}

func zscore(s keyWithValue[sortedSet], args []string) (Reply, error) {
	return s.value.scoreOrNull(args[0]), s.value.scores.chargeFinds(s.tx, args)
}

func zmscore(s keyWithValue[sortedSet], args []string) (Reply, error) {
	if err := cmp.Or(s.value.scores.chargeFinds(s.tx, args), s.tx.Charge(Work(len(args))*formatCost)); err != nil {
		return Reply{}, err
	}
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
	err = cmp.Or(err, tx.Charge(s.value.scores.findCost(args[1])+s.value.rankCost(args[1])))
	score, found := s.value.scores.get(args[1])
	switch {
	case err != nil:
		return Reply{}, err
	case !found && withScore:
		return nullArray(), nil
	case !found:
		return Reply{}, nil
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
