package fairqueue

import (
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	// authenticationLifetime is how long a subnet counts as authenticated after its last valid key.
	authenticationLifetime = 10 * time.Minute
	// maxPrincipalSubnets keeps one principal from displacing the subnets of the others. It suffices for a service on a
	// thousand Kubernetes nodes, which have a /24 each.
	maxPrincipalSubnets = maxRecentSubnets / 16
)

// AuthenticatedSubnets records the subnets from which a client has presented a valid key in the last 10 minutes, up to
// 16,384 of them. Its methods are safe for concurrent use.
//
// A queue cannot authenticate a request before it is parsed. So it gives each subnet the flow of a principal that was
// seen there, and a flood gets one share for each of its accounts, however many subnets it has. If a subnet has several
// principals, the one with the fewest subnets counts. A flood from many subnets thus cannot draw an office or an
// application server into its flow. One from few subnets can, so the subnets of a flow must take turns.
type AuthenticatedSubnets struct {
	mu      sync.Mutex
	subnets *simplelru.LRU[netip.Addr, authentication]
	counts  map[Principal]int // of subnets; no zero values
}

type authentication struct {
	principal Principal
	path      []string
	at        time.Time
}

// NewAuthenticatedSubnets returns an empty record.
func NewAuthenticatedSubnets() *AuthenticatedSubnets {
	a := &AuthenticatedSubnets{counts: map[Principal]int{}}
	a.subnets, _ = simplelru.NewLRU(maxRecentSubnets, a.uncountLocked) // fails only for a size below 1
	return a
}

func (a *AuthenticatedSubnets) uncountLocked(_ netip.Addr, removed authentication) {
	a.counts[removed.principal]--
	if a.counts[removed.principal] == 0 {
		delete(a.counts, removed.principal)
	}
}

// Add records a valid key of p from subnet. It is cheap enough to call for every request. It ignores a new subnet of a
// principal that has 1,024.
func (a *AuthenticatedSubnets) Add(subnet netip.Addr, p Principal) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.removeExpiredLocked(now)
	current, found := a.subnets.Peek(subnet)
	switch {
	case found && a.counts[current.principal] <= a.counts[p]+1:
		current.at = now
		a.subnets.Add(subnet, current)
	case a.counts[p] < maxPrincipalSubnets:
		a.subnets.Remove(subnet)
		a.counts[p]++
		a.subnets.Add(subnet, authentication{principal: p, path: p.path(subnet), at: now})
	}
}

// Path returns the path of a subnet's flow, or false if the subnet is not authenticated. Its three elements name the
// principal's group, the principal and the subnet. The caller must not change them.
func (a *AuthenticatedSubnets) Path(subnet netip.Addr) (path []string, authenticated bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.removeExpiredLocked(time.Now())
	current, found := a.subnets.Peek(subnet)
	return current.path, found
}

func (a *AuthenticatedSubnets) removeExpiredLocked(now time.Time) {
	for {
		_, oldest, found := a.subnets.GetOldest()
		if !found || now.Sub(oldest.at) < authenticationLifetime {
			return
		}
		a.subnets.RemoveOldest()
	}
}
