package connlimit

import (
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"sync"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// newSigningSlots returns the semaphore for the signatures of a port's TLS handshakes. They get half of the processors;
// docs/tls.md has their cost. The groups of signingPath have equal shares.
func newSigningSlots() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(runtime.GOMAXPROCS(0)/2, "TLS handshakes")
}

// AcquireSigningSlot waits for a slot in which to sign a TLS handshake. The caller must not block before it calls
// release. It returns net.ErrClosed if the connection is closed meanwhile.
func (c *Conn) AcquireSigningSlot() (release func(), err error) {
	release, err = c.limiter.signingSlots.AcquireAt(c.ctx, c.limiter.signingPath(*c.key.Load()))
	if err != nil {
		return nil, net.ErrClosed
	}
	return release, nil
}

// signingPath returns a path in one of these groups:
//
//   - the trusted addresses;
//   - the authenticated subnets, by principal;
//   - a tier of the other subnets, which depends on their recent connections, by allocation.
func (lim *Limiter) signingPath(key subnetKey) []string {
	if key.trusted {
		return []string{"trusted", "", "", key.subnet.String()}
	}
	if path, ok := lim.limits.Authenticated.Path(key.subnet); ok {
		return append([]string{"authenticated"}, path...)
	}
	tier := "tier " + strconv.Itoa(lim.recentConnections.tier(key.subnet))
	return []string{tier, clientnet.Allocation(key.subnet).String(), "", key.subnet.String()}
}

// recentConnections counts a port's connections by subnet. The zero value is empty, and it is safe for concurrent use.
type recentConnections struct {
	mu       sync.Mutex
	attempts fairqueue.RecentAttempts
}

// add precedes all work for a connection, so that the first ones of a burst are already in its tier.
func (r *recentConnections) add(subnet netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attempts.Add(subnet)
}

func (r *recentConnections) tier(subnet netip.Addr) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.attempts.Tier(subnet)
}
