package redis

import (
	"sync"
	"time"
)

// pacedCall runs f at most once per interval, and never loses the last call. It is safe for concurrent use.
type pacedCall struct {
	interval time.Duration
	f        func()

	mu      sync.Mutex
	pausing bool // f has run within the interval
	due     bool // a call has arrived since
}

// call runs f at once, or on another goroutine at the end of the interval.
func (p *pacedCall) call() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pausing {
		p.due = true
		return
	}
	p.runLocked()
}

func (p *pacedCall) runLocked() {
	p.pausing, p.due = true, false
	p.f()
	time.AfterFunc(p.interval, p.endPause)
}

func (p *pacedCall) endPause() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pausing = false
	if p.due {
		p.runLocked()
	}
}
