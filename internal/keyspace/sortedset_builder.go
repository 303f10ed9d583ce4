package keyspace

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

var errMemberOrder = errors.New("members are out of order")

// SortedSetBuilder extends a sorted set by the further chunks of its [Value.Elements], and then builds its index of
// names at once. [AppendElements] would copy a leaf of that index for each member, since the chunks are sorted by
// score. A SortedSetBuilder is not safe for concurrent use.
type SortedSetBuilder struct{ ranks *tree[scoredMember] }

// NewSortedSetBuilder returns a builder that extends start, or nil if that is not a sorted set.
func NewSortedSetBuilder(start Value) *SortedSetBuilder {
	z, ok := start.(sortedSet)
	if !ok {
		return nil
	}
	return &SortedSetBuilder{ranks: z.ranks}
}

// ElementCount returns the [ElementCount] of the result so far.
func (b *SortedSetBuilder) ElementCount() int { return 2 * b.ranks.len() }

// Append copies alternating members and scores. They may be untrusted: it rejects an incomplete pair, an invalid score,
// and a member that does not follow all earlier ones. After an error, the builder is unchanged.
func (b *SortedSetBuilder) Append(elements []string) error {
	members, err := parseScoredMembers(elements)
	if err == nil && !b.ranks.isFollowedBy(members, scoredMember.compare) {
		err = errMemberOrder
	}
	if err != nil {
		return fmt.Errorf("decode %s value: %w", TypeSortedSet, err)
	}
	b.ranks = b.ranks.insert(b.ranks.len(), members...)
	return nil
}

// Value returns the sorted set, or an error if a name occurs twice. It takes O(n log n), and 16 bytes of temporary
// memory for each member.
func (b *SortedSetBuilder) Value() (Value, error) {
	scores, err := indexNames(slices.Collect(b.ranks.leaves()), b.ranks.len())
	if err != nil {
		return nil, fmt.Errorf("decode %s value: %w", TypeSortedSet, err)
	}
	return sortedSet{scores: scores, ranks: b.ranks}, nil
}

// memberRef locates a member in a list of leaves. It has half the size of a dictEntry, and no pointer.
type memberRef struct {
	hash       uint64 // of the name
	leaf, item int32
}

// indexNames returns the dict of the count members in the leaves.
func indexNames(leaves []*tree[scoredMember], count int) (dict[float64], error) {
	refs := make([]memberRef, 0, count)
	for i, leaf := range leaves {
		for j, member := range leaf.itemsIn(indexSpan{0, leaf.count}) {
			refs = append(refs, memberRef{hash: hashName(member.name), leaf: int32(i), item: int32(j)})
		}
	}
	entryOf := func(r memberRef) dictEntry[float64] {
		member := leaves[r.leaf].item(int(r.item))
		return dictEntry[float64]{value: member.score, hash: r.hash, name: member.name}
	}
	compare := func(a, b memberRef) int {
		if a.hash != b.hash {
			return cmp.Compare(a.hash, b.hash)
		}
		return entryOf(a).compare(entryOf(b))
	}
	slices.SortFunc(refs, compare)

	w := leafWriter[dictEntry[float64]]{left: count}
	for i, r := range refs {
		if i > 0 && compare(refs[i-1], r) == 0 {
			return dict[float64]{}, errDuplicate
		}
		w.add([]dictEntry[float64]{entryOf(r)})
	}
	return dict[float64]{newRoot(w.leaves)}, nil
}
