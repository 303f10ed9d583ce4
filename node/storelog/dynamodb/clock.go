package dynamodb

import (
	"net/http"
	"sync/atomic"
	"time"
)

// MaxSkew is how far the local clock may differ from DynamoDB's. Beyond that the node rejects requests, because it
// would expire sessions early or late.
const MaxSkew = 2 * time.Second

// clockSkewMonitor compares the local clock with the Date header of responses, which has a resolution of one second.
type clockSkewMonitor struct{ offset atomic.Int64 }

// observe records the Date of a response, given the local times of the request and the response.
func (c *clockSkewMonitor) observe(sent, received time.Time, date string) {
	at, err := http.ParseTime(date)
	if err != nil {
		return
	}
	// At some moment, the server's time was in [at, at+1s) and the local time in [sent, received].
	lower, upper := at.Sub(received.Round(0)), at.Add(time.Second).Sub(sent.Round(0))
	switch {
	case lower > MaxSkew:
		c.offset.Store(int64(lower))
	case upper < -MaxSkew:
		c.offset.Store(int64(upper))
	default:
		c.offset.Store(0)
	}
}

// skew returns a lower bound on how far DynamoDB's clock is ahead of the local one (negative: behind), or 0 if the
// difference may be within MaxSkew.
func (c *clockSkewMonitor) skew() time.Duration { return time.Duration(c.offset.Load()) }
