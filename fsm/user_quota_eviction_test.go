package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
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

func TestUserQuota_IsSharedEquallyByBusyPolicies(t *testing.T) {
	t.Parallel()
	const quotaKiB, half = 1000, 500
	s := newServices(t)
	s.must(putLimits(&fsmpb.PutLimits{MaxUserBytes: ptr(int64(quotaKiB << 10)), Caller: system()}))
	for range quotaKiB {
		s.logInAnn(modestKey)
	}
	lastOfModest := s.last
	for range quotaKiB {
		s.logInAnn(greedyKey)
	}
	wantActive(s.log, lastOfModest-half, lastOfModest, half)
	wantActive(s.log, s.last-half, s.last, half)
}

func TestUserQuota_OnlyLoginEvictsFromSmallerPolicies(t *testing.T) {
	t.Parallel()
	const policies = 32
	l := newLog(t, fsm.Options{})
	l.must(reportMemory(smallNodeBytes, ""))
	for n := range policies {
		l.must(putPolicy(timers(fmt.Sprint("p", n), 60_000, 0, 0)))
	}
	for n := 1; n <= smallQuota; n++ {
		login := trustedLogin(n, "ann")
		login.Policy = fmt.Sprint("p", n%policies)
		l.must(create(login))
	}
	l.wantField(fillAttributes(1), session.CodeSessionLimit, "max_user_bytes")

	large := trustedLogin(1000, "ann")
	for _, change := range fillAttributes(1000).GetPatchAttributes().Changes {
		large.Attributes = append(large.Attributes, &fsmpb.Attribute{Name: change.Name, Value: change.Value})
	}
	l.must(create(large))
	wantActive(l, 1, smallQuota, smallQuota-16)
}

// A restored replica recomputes the charges, and their memory.
func TestUserQuota_EvictsSameSessionsAfterRestore(t *testing.T) {
	t.Parallel()
	run := func(restores bool) (active []bool) {
		s, random := newServices(t), rand.New(rand.NewPCG(1, 2))
		first := s.last + 1
		for step := range 1500 {
			recent := s.last - random.IntN(30)
			switch kind := random.IntN(5); kind {
			case greedyKey, modestKey:
				s.logInAnn(kind)
			case 0:
				s.must(s.passwordLogin(s.nextKey(), "ann"))
			case 3:
				s.do(fillAttributes(recent))
			default:
				s.do(revokeKey(recent))
			}
			if step%50 != 0 {
				continue
			}
			for key := first; key <= s.last; key++ {
				_, ok := s.m.SessionByKey(keyOf(key))
				active = append(active, ok)
			}
			before := s.m.MemoryBytes()
			if restores {
				s.reinstall()
			}
			if got := s.m.MemoryBytes(); got != before {
				t.Fatalf("step %d: a restored replica counts %d bytes, want %d", step, got, before)
			}
		}
		wantActive(s.log, first, first+100, 0)
		return active
	}
	if !slices.Equal(run(false), run(true)) {
		t.Error("a restored replica has evicted other sessions")
	}
}

func TestUserQuota_ChargesOfEndedPoliciesTakeNoMemory(t *testing.T) {
	t.Parallel()
	for kept := range 3 {
		s := newServices(t)
		s.must(s.passwordLogin(s.nextKey(), "ann"))
		keys := []int{s.last}
		keys = append(keys, s.logInAnn(modestKey))
		keys = append(keys, s.logInAnn(greedyKey))
		for _, key := range slices.Delete(keys, kept, kept+1) {
			s.must(revokeKey(key))
		}
		got := s.m.MemoryBytes()
		s.reinstall()
		if want := s.m.MemoryBytes(); got != want {
			t.Errorf("with session %d: got %d bytes, want the %d of a restored replica", kept, got, want)
		}
	}
}
