package fairqueue_test

import (
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

func nthSubnet(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, byte(n >> 8), byte(n), 0}) }

func flowOf(a *fairqueue.AuthenticatedSubnets, subnet netip.Addr) string {
	if path, authenticated := a.Path(subnet); authenticated {
		return path[0]
	}
	return ""
}

// flowsOf counts the first n subnets by flow; "" = not authenticated.
func flowsOf(a *fairqueue.AuthenticatedSubnets, n int) map[string]int {
	flows := map[string]int{}
	for i := range n {
		flows[flowOf(a, nthSubnet(i))]++
	}
	return flows
}

func TestAuthenticatedSubnets_FloodHasOneFlowPerAccount(t *testing.T) {
	t.Parallel()
	const subnets, accounts = 300, 3
	a := fairqueue.NewAuthenticatedSubnets()
	for account := range accounts {
		for i := range subnets {
			a.Add(nthSubnet(i), fairqueue.Principal{Name: strconv.Itoa(account)})
		}
	}
	if flows := flowsOf(a, subnets); len(flows) > accounts || flows[""] > 0 {
		t.Errorf("got %v, want at most %d flows", flows, accounts)
	}
}

func TestAuthenticatedSubnets_FloodNeitherCapturesNorDisplacesSharedSubnet(t *testing.T) {
	t.Parallel()
	const subnets = 20_000
	office := nthSubnet(0)
	for _, userArrives := range []int{0, 100} {
		a := fairqueue.NewAuthenticatedSubnets()
		for i := range subnets {
			if i == userArrives {
				a.Add(office, fairqueue.Principal{Name: "user"})
			}
			a.Add(nthSubnet(i), fairqueue.Principal{Name: "flood"})
		}
		a.Add(office, fairqueue.Principal{Name: "flood"})
		flow := flowOf(a, office)
		if got := flowsOf(a, subnets)[flow]; got != 1 {
			t.Errorf("after %d subnets of the flood: the office's flow has %d subnets, want 1", userArrives, got)
		}
	}
}

func TestAuthenticatedSubnets_ExpireTenMinutesAfterLastKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const maxSubnets = 1024
		a, user := fairqueue.NewAuthenticatedSubnets(), fairqueue.Principal{Name: "user"}
		for i := range maxSubnets {
			a.Add(nthSubnet(i), user)
		}
		time.Sleep(9 * time.Minute)
		a.Add(nthSubnet(0), user)
		time.Sleep(time.Minute)
		a.Add(nthSubnet(maxSubnets), user) // the expired ones no longer count towards its limit
		for n, want := range map[int]bool{0: true, 1: false, maxSubnets: true} {
			if _, got := a.Path(nthSubnet(n)); got != want {
				t.Errorf("subnet %d is authenticated: %t, want %t", n, got, want)
			}
		}
	})
}
