package connlimit

import (
	"net"
	"runtime"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// newSigningSlots returns the semaphore for the signatures of a port's TLS handshakes. They get half of the processors;
// docs/tls.md has their cost. The groups of subnetHistory.groupOf have equal shares, within which subnets take turns.
func newSigningSlots() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(runtime.GOMAXPROCS(0)/2, "TLS handshakes")
}

// AcquireSigningSlot waits for a slot in which to sign a TLS handshake. The caller must not block before it calls
// release. It returns net.ErrClosed if the connection is closed meanwhile.
func (c *Conn) AcquireSigningSlot() (release func(), err error) {
	lim, key := c.limiter, *c.key.Load()
	release, err = lim.signingSlots.AcquireAsMember(c.ctx, lim.history.groupOf(key), key.subnet.String())
	if err != nil {
		return nil, net.ErrClosed
	}
	return release, nil
}
