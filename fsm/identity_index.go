package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// identitySource says who has stated a session's identity: the identity provider, or the services of a policy. A
// service can give any number of sessions the same identity. Like the index of a policy, a source is not replicated.
type identitySource uint16

const sourceProvider identitySource = 0

func (r *sessionRec) identitySource() identitySource {
	if r.isFromProvider() {
		return sourceProvider
	}
	return identitySource(r.policy) + 1
}

// policy is undefined for sourceProvider.
func (s identitySource) policy() uint8 { return uint8(s - 1) }

// providerIdentityIndexEntry indexes a session by provider identity. A session has one entry for its subject and one
// for its SID.
type providerIdentityIndexEntry struct {
	hash   contract.ProviderIdentityHash
	source identitySource
	seq    uint64
}

func newProviderIdentityIndex() *btree.BTreeG[providerIdentityIndexEntry] {
	return btree.NewG(treeDegree, func(a, b providerIdentityIndexEntry) bool {
		return cmp.Or(bytes.Compare(a.hash[:], b.hash[:]), cmp.Compare(a.source, b.source), cmp.Compare(a.seq, b.seq)) < 0
	})
}

// oldestOfEachSource returns an entry for each source of an identity, oldest first.
func (ss *sessionTable) oldestOfEachSource(hash contract.ProviderIdentityHash) (oldest []providerIdentityIndexEntry) {
	from := providerIdentityIndexEntry{hash: hash}
	for {
		var next providerIdentityIndexEntry
		ss.identities.AscendGreaterOrEqual(from, func(e providerIdentityIndexEntry) bool {
			next = e
			return false
		})
		if next.seq == 0 || next.hash != hash {
			break
		}
		oldest = append(oldest, next)
		from.source = next.source + 1
	}
	slices.SortFunc(oldest, func(a, b providerIdentityIndexEntry) int { return cmp.Compare(a.seq, b.seq) })
	return oldest
}

// findByProviderIdentity returns the oldest matching session with the hash and source of from, and at least its seq. It
// returns 0 if there is none.
func (ss *sessionTable) findByProviderIdentity(
	from providerIdentityIndexEntry, matches func(sessionSlot) bool,
) (found sessionSlot) {
	end := providerIdentityIndexEntry{hash: from.hash, source: from.source + 1}
	ss.identities.AscendRange(from, end, func(e providerIdentityIndexEntry) bool {
		if slot := ss.order.Find(e.seq); matches(slot) {
			found = slot
		}
		return found == 0
	})
	return found
}
