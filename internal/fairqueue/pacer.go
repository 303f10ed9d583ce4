package fairqueue

import (
	"context"
	"sync"
	"time"
)

const (
	// rejectionInterval allows 200 rejections a second. One costs about 40 µs, so they take 1 % of a processor.
	rejectionInterval = 5 * time.Millisecond
	// bytesPerRejection of input count as one more rejection. That allows 12.5 MiB a second, so a single Redis command of
	// the default maximum, 8 MiB, passes without a pause.
	bytesPerRejection = 64 << 10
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
func (p *RejectionPacer) Pause(ctx context.Context) { p.PauseForInput(ctx, 0) }

// PauseForInput is Pause for a rejection after that many bytes were read. Each 64 KiB count as a further rejection: a
// few connections that repeat large requests would otherwise keep the processors busy.
func (p *RejectionPacer) PauseForInput(ctx context.Context, bytes int) {
	pause := p.countRejections(1 + bytes/bytesPerRejection)
	if pause <= 0 {
		return
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

func (p *RejectionPacer) countRejections(n int) (pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	pause = min(max(p.due.Sub(now), -maxPause)+time.Duration(n)*rejectionInterval, maxPause)
	p.due = now.Add(pause)
	return pause
}
