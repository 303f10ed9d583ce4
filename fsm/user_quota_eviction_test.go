package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// logInAnn has a service log in the user ann, and returns the session's key.
func (s *services) logInAnn(service int) int {
	s.t.Helper()
	login := s.loginBy(service)
	login.GetCreateSession().User = "ann"
	s.must(login)
	return s.last
}

func TestUserQuota_ServiceEvictsNoSessionsOfSmallerPolicies(t *testing.T) {
	t.Parallel()
	for _, growth := range []string{"logins", "attributes", "delegations"} {
		t.Run(growth, func(t *testing.T) {
			t.Parallel()
			s := newServices(t)
			var others []int
			for range 20 { // the later rounds of the others begin at the quota
				s.must(s.passwordLogin(s.nextKey(), "ann"))
				others = append(others, s.last)
				others = append(others, s.logInAnn(modestKey))
				for first := s.last; s.last < first+50; {
					serviceGrowths[growth](s, s.logInAnn(greedyKey))
				}
			}
			for _, key := range others {
				wantActive(s.log, key, key, 1)
			}
			firstOfGreedy := others[1] + 1
			wantActive(s.log, firstOfGreedy, firstOfGreedy, 0)
		})
	}
}

func TestUserQuota_IsSharedByBusyPolicies(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ quotaKiB, wantOfLater int }{
		"equally":               {quotaKiB: 300, wantOfLater: 150},
		"up to 256 KiB at most": {quotaKiB: 1000, wantOfLater: 255},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServices(t)
			s.must(putLimits(&fsmpb.PutLimits{MaxUserBytes: ptr(int64(c.quotaKiB) << 10), Caller: system()}))
			for range c.quotaKiB {
				s.logInAnn(modestKey)
			}
			lastOfEarlier := s.last
			s.reinstall()
			for range c.quotaKiB {
				s.logInAnn(greedyKey)
			}
			wantOfEarlier := c.quotaKiB - c.wantOfLater
			wantActive(s.log, lastOfEarlier-wantOfEarlier, lastOfEarlier, wantOfEarlier)
			wantActive(s.log, s.last-c.wantOfLater, s.last, c.wantOfLater)
		})
	}
}
