package fsm

import (
	"cmp"
	"slices"
)

// The charge of a user's non-permanent sessions is also known for each policy. Most users have sessions under only one,
// which holds the user's total. userTable.policyCharges has entries only for the other users. Their number depends on
// the sessions alone, so replicas agree on their memory.

// policyChargeBytes is the memory of an entry in userTable.policyCharges, as TestMemoryBytes_CoverTheHeap measures it.
// It is part of the replicated rules.
const policyChargeBytes = 32

type userAndPolicy struct {
	user   userSlot
	policy uint8
}

// chargedPolicies summarizes the policies under which a user has a charge. It has no meaning while there is none.
type chargedPolicies struct {
	further uint8 // their number minus one
	xor     uint8 // of their indexes, which identifies the last one that remains without a search
}

// sole returns the user's policy, or false if it has several.
func (p chargedPolicies) sole() (policy uint8, ok bool) { return p.xor, p.further == 0 }

// addPolicyCharge precedes each change of the user's total.
func (us *userTable) addPolicyCharge(key userAndPolicy, kib int64) {
	sole, hasOne := us.at(key.user).chargedPolicies.sole()
	if kib == 0 || (hasOne && key.policy == sole) {
		return
	}
	if us.chargedKiB(key.user, false) == 0 {
		us.mutable(key.user).chargedPolicies = chargedPolicies{xor: key.policy}
		return
	}
	switch before := int64(us.policyCharges.Get(key)); {
	case before == 0:
		us.addChargedPolicy(key, kib)
	case before+kib == 0:
		us.removeChargedPolicy(key)
	default:
		us.policyCharges.Put(key, uint32(before+kib))
	}
}

// addChargedPolicy requires that the user has a charge under another policy.
func (us *userTable) addChargedPolicy(key userAndPolicy, kib int64) {
	policies := &us.mutable(key.user).chargedPolicies
	if sole, ok := policies.sole(); ok {
		us.policyCharges.Put(userAndPolicy{key.user, sole}, uint32(us.chargedKiB(key.user, false)))
	}
	us.policyCharges.Put(key, uint32(kib))
	policies.further++
	policies.xor ^= key.policy
}

// removeChargedPolicy undoes addChargedPolicy.
func (us *userTable) removeChargedPolicy(key userAndPolicy) {
	policies := &us.mutable(key.user).chargedPolicies
	us.policyCharges.Delete(key)
	policies.further--
	policies.xor ^= key.policy
	if sole, ok := policies.sole(); ok {
		us.policyCharges.Delete(userAndPolicy{key.user, sole})
	}
}

// policyChargeKiB includes ended sessions that await removal.
func (us *userTable) policyChargeKiB(user userSlot, policy uint8) int64 {
	if sole, ok := us.at(user).chargedPolicies.sole(); ok && policy == sole {
		return us.chargedKiB(user, false)
	}
	return int64(us.policyCharges.Get(userAndPolicy{user, policy}))
}

type policyCharge struct {
	policy uint8
	kib    int64
}

// largestPolicies returns what the user would hold under each of its policies after g, in descending order. In a tie,
// g's own comes first.
func (us *userTable) largestPolicies(g userGrowth) []policyCharge {
	charges := []policyCharge{{g.policy, us.policyChargeKiB(g.user, g.policy) + g.kib}}
	for i := range us.policies.all() {
		policy := uint8(i)
		if kib := us.policyChargeKiB(g.user, policy); kib > 0 && policy != g.policy {
			charges = append(charges, policyCharge{policy, kib})
		}
	}
	slices.SortStableFunc(charges, func(a, b policyCharge) int { return cmp.Compare(b.kib, a.kib) })
	return charges
}
