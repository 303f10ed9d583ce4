package idp

import (
	"sync"
	"time"
)

// breaker is a circuit breaker for the refreshes at one provider. A refresh that gets no response can lose its token,
// so after one, only single trials are sent, at growing intervals, until the provider responds. The zero value is
// closed. Its methods are safe for concurrent use.
type breaker struct {
	mu        sync.Mutex
	pause     time.Duration // between two trials; 0 = closed
	nextTrial time.Time
}

// allow reports whether a refresh may be sent.
func (b *breaker) allow(now time.Time, maxPause time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pause == 0 {
		return true
	}
	if now.Before(b.nextTrial) {
		return false
	}
	b.pause = min(2*b.pause, maxPause)
	b.nextTrial = now.Add(b.pause)
	return true
}

// open stops the refreshes, unless they are stopped already.
func (b *breaker) open(now time.Time, firstPause time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pause == 0 {
		b.pause, b.nextTrial = firstPause, now.Add(firstPause)
	}
}

func (b *breaker) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pause = 0
}
