package connlimit

import (
	"net"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// authenticationInterval is how often a connection renews its subnet's record in signingQueue.authentications.
const authenticationInterval = time.Minute

// signingQueue shares the signatures of a port's TLS handshakes. They get half of the processors; docs/tls.md has their
// cost. Equal shares go to these groups, within which the subnets take turns:
//
//   - the trusted addresses;
//   - the subnets from which a client has recently authenticated;
//   - each tier of the other subnets, by their recent connections.
//
// A flood thus gets one share for each group that it is in, however many subnets it has.
type signingQueue struct {
	slots *fairqueue.Semaphore

	mu                           sync.Mutex
	connections, authentications fairqueue.RecentAttempts
}

func newSigningQueue() *signingQueue {
	return &signingQueue{slots: fairqueue.NewSemaphore(runtime.GOMAXPROCS(0)/2, "TLS handshakes")}
}

// countConnection precedes the handshake, so that the first signatures of a burst are already in the burst's tier.
func (q *signingQueue) countConnection(key subnetKey) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.connections.Add(key.subnet)
}

func (q *signingQueue) countAuthentication(key subnetKey) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.authentications.Add(key.subnet)
}

func (q *signingQueue) groupOf(key subnetKey) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case key.trusted:
		return "trusted"
	case q.authentications.Tier(key.subnet) > 0:
		return "authenticated"
	default:
		return "tier " + strconv.Itoa(q.connections.Tier(key.subnet))
	}
}

// AcquireSigningSlot waits for a slot in which to sign a TLS handshake. The caller must not block before it calls
// release. It returns net.ErrClosed if the connection is closed meanwhile.
func (c *Conn) AcquireSigningSlot() (release func(), err error) {
	queue := c.limiter.signing
	release, err = queue.slots.AcquireAsMember(c.ctx, queue.groupOf(*c.key.Load()), c.key.Load().subnet.String())
	if err != nil {
		return nil, net.ErrClosed
	}
	return release, nil
}

// MarkAuthenticated records that the client has presented a valid key. For some minutes, the TLS handshakes of its
// subnet then do not wait behind those of unauthenticated clients. It is cheap enough to call for every request.
func (c *Conn) MarkAuthenticated() {
	lim := c.limiter
	if !lim.limits.TLS {
		return
	}
	now := time.Since(lim.started)
	if now < time.Duration(c.markAgainAt.Load()) {
		return
	}
	c.markAgainAt.Store(int64(now + authenticationInterval))
	lim.signing.countAuthentication(*c.key.Load())
}
