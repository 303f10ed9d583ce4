package idp

import (
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/hydrastore/hydrastore/session"
)

// One source may cause failureBurst failed redemptions at once, and then one every failureInterval. The burst exceeds
// maxRedemptions, so a source without recent failures is never throttled. A provider's own errors count, too, except
// errProviderDown.
const (
	failureBurst    = 2 * maxRedemptions
	failureInterval = 2 * time.Second
)

// redemptionThrottle limits the failed redemptions of each source at this node. Hosted providers limit the requests of
// their clients, so forged codes could otherwise use up those of all logins. A redemption counts as failed until it is
// refunded. It is safe for concurrent use.
type redemptionThrottle struct {
	mu        sync.Mutex
	drainedAt *simplelru.LRU[string, time.Time] // a leaky bucket for each result of redemptionQueue.sourceOf
}

func newRedemptionThrottle() *redemptionThrottle {
	drainedAt, _ := simplelru.NewLRU[string, time.Time](maxKnownNetworks, nil) // fails only for a size below 1
	return &redemptionThrottle{drainedAt: drainedAt}
}

// take counts a redemption, or returns session.CodeThrottled.
func (t *redemptionThrottle) take(source string, now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	drainedAt, _ := t.drainedAt.Get(source)
	level := max(0, drainedAt.Sub(now)) + failureInterval
	if level > failureBurst*failureInterval {
		return &session.Error{Code: session.CodeThrottled, RetryAfter: failureInterval,
			Message: "too many logins through the identity provider have failed from this network; retry later"}
	}
	t.drainedAt.Add(source, now.Add(level))
	return nil
}

// refund undoes take.
func (t *redemptionThrottle) refund(source string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if drainedAt, found := t.drainedAt.Peek(source); found {
		t.drainedAt.Add(source, drainedAt.Add(-failureInterval))
	}
}
