package socketbudget

import (
	"cmp"
	"slices"
)

// Owner is a client whose connections count together.
type Owner struct {
	// Name appears in the log.
	Name string
	// Group names the owners that divide one share, such as those that any client can pose as. It is empty for an owner
	// with a share of its own.
	Group string
}

func (o Owner) share() Owner {
	if o.Group == "" {
		return o
	}
	return Owner{Group: o.Group}
}

// holder is a connection for which memory is held.
type holder struct {
	conn     Conn
	bytes    int64
	isRecent bool

	// Set by sortForEviction. The sums are what is still held once the connections before this one are evicted.
	owner                  Owner
	ownerBytes, shareBytes int64
}

// sortForEviction puts the holders into the order of Enforce.
func sortForEviction(holders []holder) {
	slices.SortFunc(holders, compareWithinOwner)
	byOwner := map[Owner]int64{}
	for i := range holders {
		h := &holders[i]
		h.owner = h.conn.Owner()
		byOwner[h.owner] += h.bytes
		h.ownerBytes = byOwner[h.owner]
	}

	slices.SortFunc(holders, func(a, b holder) int { return cmp.Compare(a.ownerBytes, b.ownerBytes) })
	byShare := map[Owner]int64{}
	for i := range holders {
		h := &holders[i]
		byShare[h.owner.share()] += h.bytes
		h.shareBytes = byShare[h.owner.share()]
	}

	slices.SortFunc(holders, func(a, b holder) int { return cmp.Compare(b.shareBytes, a.shareBytes) })
}

// compareWithinOwner puts the connection first that its owner keeps longer: a recent one, or else the smaller one.
func compareWithinOwner(a, b holder) int {
	switch {
	case a.isRecent == b.isRecent:
		return cmp.Compare(a.bytes, b.bytes)
	case a.isRecent:
		return -1
	}
	return 1
}
