package fairqueue

import (
	"context"
	"sync"
	"time"
)

const (
	// rejectionInterval allows 200 rejections a second. One costs about 40 µs, so they take 1 % of a processor.
	rejectionInterval = 5 * time.Millisecond
	// maxPause equals the RetryAfter of ErrOverloaded. The rejections of as long a time pass without a pause.
	maxPause = time.Second
)

// RejectionPacer slows down the connections of callers that keep sending requests although these are rejected. A
// rejection is cheap, but thousands a second take the processors from the requests that were admitted. The zero value
// is ready, and it is safe for concurrent use.
type RejectionPacer struct {
	mu  sync.Mutex
	due time.Time // when the pause for the latest rejection ends
}

// Pause counts one rejection. While there are more than 200 a second, it blocks for up to a second, or until ctx is
// done. The caller must hold nothing but the connection of the rejected request.
func (p *RejectionPacer) Pause(ctx context.Context) (paused bool) { return p.PauseN(ctx, 1) }

// PauseN is Pause for a rejection that counts n times.
func (p *RejectionPacer) PauseN(ctx context.Context, n int) (paused bool) {
	pause := p.countRejections(n)
	if pause <= 0 {
		return false
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return true
}

func (p *RejectionPacer) countRejections(n int) (pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	pause = min(max(p.due.Sub(now), -maxPause)+time.Duration(n)*rejectionInterval, maxPause)
	p.due = now.Add(pause)
	return pause
}
