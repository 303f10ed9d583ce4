package fsm

import (
	"cmp"
	"slices"
)

// The charge of a user's non-permanent sessions is also known for each policy. Most users have sessions under only one,
// so userTable.policyCharges omits the user's base policy, which holds the rest of the total.

type userAndPolicy struct {
	user   userSlot
	policy uint8
}

// addPolicyCharge precedes each change of the user's total.
func (us *userTable) addPolicyCharge(key userAndPolicy, kib int64) {
	switch {
	case kib == 0 || key.policy == us.at(key.user).basePolicy:
		return
	case us.chargedKiB(key.user, false) == 0:
		us.mutable(key.user).basePolicy = key.policy
		return
	}
	if sum := int64(us.policyCharges.Get(key)) + kib; sum > 0 {
		us.policyCharges.Put(key, uint32(sum))
	} else {
		us.policyCharges.Delete(key)
	}
}

// policyChargeKiB includes ended sessions that await removal.
func (us *userTable) policyChargeKiB(user userSlot, policy uint8) int64 {
	if policy != us.at(user).basePolicy {
		return int64(us.policyCharges.Get(userAndPolicy{user, policy}))
	}
	kib := us.chargedKiB(user, false)
	for other := range us.policies.all() {
		kib -= int64(us.policyCharges.Get(userAndPolicy{user, uint8(other)}))
	}
	return kib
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
