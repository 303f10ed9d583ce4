package connlimit

import (
	"strconv"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// authenticationInterval is how often a connection renews its subnet's record in subnetHistory.authentications.
const authenticationInterval = time.Minute

// subnetHistory records the recent connections and authentications of a port's subnets. Queues use it to give a flood
// one share, however many subnets it has. The zero value is empty, and it is safe for concurrent use.
type subnetHistory struct {
	mu                           sync.Mutex
	connections, authentications fairqueue.RecentAttempts
}

// countConnection precedes all work for a connection, so that the first ones of a burst are already in its tier.
func (h *subnetHistory) countConnection(key subnetKey) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.connections.Add(key.subnet)
}

func (h *subnetHistory) countAuthentication(key subnetKey) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.authentications.Add(key.subnet)
}

// groupOf returns one of these groups:
//
//   - the trusted addresses;
//   - the subnets from which a client has recently authenticated;
//   - a tier of the other subnets, by their recent connections.
func (h *subnetHistory) groupOf(key subnetKey) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case key.trusted:
		return "trusted"
	case h.authentications.Tier(key.subnet) > 0:
		return "authenticated"
	default:
		return "tier " + strconv.Itoa(h.connections.Tier(key.subnet))
	}
}

// isAuthenticated reports whether a client of the subnet has recently presented a valid key.
func (h *subnetHistory) isAuthenticated(key subnetKey) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.authentications.Tier(key.subnet) > 0
}

// MarkAuthenticated records that the client has presented a valid key. For some minutes, the TLS handshakes and the
// input of its subnet then do not wait behind those of unauthenticated clients. It is cheap enough to call for every
// request.
func (c *Conn) MarkAuthenticated() {
	now := time.Since(c.limiter.started)
	if now < time.Duration(c.markAgainAt.Load()) {
		return
	}
	c.markAgainAt.Store(int64(now + authenticationInterval))
	c.limiter.history.countAuthentication(*c.key.Load())
}
