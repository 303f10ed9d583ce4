package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// policiesOf returns the indexes of the policies that a user's account lists. user may be 0.
func (us *userTable) policiesOf(user userSlot) []byte {
	if user == 0 {
		return nil
	}
	return us.arena.Get(us.at(user).policies)
}

// listAllows reports whether an account with this list of policies may use a policy: one of the list or, if that is
// empty, one that is open to all.
func (ps *policyTable) listAllows(list []byte, policy uint8) bool {
	if len(list) == 0 {
		return contract.IsPolicyOpenToAll(ps.byIndex[policy].Name)
	}
	return slices.Contains(list, policy)
}

// MayUsePolicy reports whether a user's account allows a policy, or, without an account, whether it is open to all.
func (m *Machine) MayUsePolicy(user, policy string) bool {
	return withReadLock(m, func(s *state) bool {
		index, p := s.policies.find(policy)
		return p != nil && s.policies.listAllows(s.users.policiesOf(s.users.find(user)), index)
	})
}

// mayActUnderPolicy reports whether a caller that acts for users may do so under a policy.
func (s *state) mayActUnderPolicy(by caller, policy uint8) bool {
	if by.isAdmin() {
		return true
	}
	list := s.users.policiesOf(by.user)
	if len(list) == 0 {
		return s.policies.at(policy).Name == session.DefaultPolicyName
	}
	return slices.Contains(list, policy)
}

// MayActUnderPolicy reports whether the service or admin with this key may act for the sessions of a policy: an admin
// under all, a service under those that its account lists, or under the default policy if it lists none.
func (m *Machine) MayActUnderPolicy(key session.KeyHash, policy string) bool {
	return withReadLock(m, func(s *state) bool {
		slot, _ := s.findValidKey(key, m.self())
		index, p := s.policies.find(policy)
		return slot != 0 && p != nil && s.mayActUnderPolicy(s.sessionAsCaller(s.sessions.at(slot)), index)
	})
}

// maxLostPolicyRevocations bounds the sessions of one policy that a PutUser removes one by one.
const maxLostPolicyRevocations = 64

// revokeSessionsOfLostPolicies revokes a user's sessions under the policies that the list former allowed and the
// current list does not. If there are too many, it revokes all permanent or all other sessions of the user instead.
func (s *state) revokeSessionsOfLostPolicies(user userSlot, former []byte) {
	treap := s.sessions.treap(ofUser)
	for i, p := range s.policies.all() {
		if p == nil || !s.policies.listAllows(former, uint8(i)) || s.policies.listAllows(s.users.policiesOf(user), uint8(i)) {
			continue
		}
		for _, permanent := range [...]bool{false, true} {
			for {
				lost := treap.rangeSummary(*s.users.links.At(user).treapRoot(permanent), newPolicyRangeKey(uint8(i), permanent))
				if lost.count == 0 {
					break
				}
				if lost.count > maxLostPolicyRevocations {
					s.markUserSessionsRevoked(user, permanent, 0)
					break
				}
				s.removeSession(lost.first, CauseRevoked)
			}
		}
	}
}
