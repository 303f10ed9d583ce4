package payload

import "iter"

// StringMemberPaths returns the paths of the members of a Redis string, down to a depth. It tries encoding, which may
// be nil, and then guesses. The elements of lists are omitted. If it exhausts the budget, members are missing.
func StringMemberPaths(text string, encoding DecoderChains, depth int, budget *Budget) [][]string {
	e := newExplorer(budget)
	root := NewReader(e.filter, budget).DecodeString(text, encoding)
	if !IsContainer(root) {
		_, root = e.guess(text, maxChainLength)
	}
	return e.memberPaths(root, depth)
}

// HashMemberPaths is StringMemberPaths for the alternating fields and values of a Redis hash.
func HashMemberPaths(elements iter.Seq[string], depth int, budget *Budget) [][]string {
	e := newExplorer(budget)
	return e.memberPaths(NewReader(e.filter, budget).DecodeHash(elements), depth)
}

// memberPaths has a path for each member at the depth, and for each one above it that has no members.
func (e explorer) memberPaths(value any, depth int) (paths [][]string) {
	o, ok := value.(*object)
	if !ok || o.elements > 0 || depth == 0 {
		return nil
	}
	for m := o.last; m != nil && len(paths) < maxExploredMembers; m = m.previous {
		var inner [][]string
		if depth > 1 {
			_, member := e.member(m)
			inner = e.memberPaths(member, depth-1)
		}
		if len(inner) == 0 {
			paths = append(paths, []string{m.name})
		}
		for _, path := range inner {
			paths = append(paths, append([]string{m.name}, path...))
		}
	}
	return paths
}
