package requestlog

import (
	"io"
	"sync"
	"time"
)

const (
	// Patience is how long the line of a request waits for others.
	Patience = 50 * time.Millisecond

	mostWaiting = 64 << 10 // bytes; then they are written earlier
)

// output gathers whole lines.
//
// Lines enter the buffer in their order. Whoever writes takes all of them, so that the order stays. While the log's
// reader is slow, requests go on until the buffer is full, and then wait for it.
type output struct {
	to    io.Writer
	timer *time.Timer // writes what waits

	writing sync.Mutex // held while to is written; before mu
	spare   []byte     // guarded by writing: the buffer that was written last

	mu      sync.Mutex
	waiting []byte
}

func newOutput(to io.Writer) *output {
	o := &output{to: to}
	o.timer = time.AfterFunc(time.Hour, func() { _ = o.flush() }) // nobody could be told that the log is broken
	o.timer.Stop()
	return o
}

// gather appends a line that may wait.
func (o *output) gather(appendLine func([]byte) []byte) {
	o.mu.Lock()
	first := len(o.waiting) == 0
	o.waiting = appendLine(o.waiting)
	full := len(o.waiting) >= mostWaiting
	o.mu.Unlock()
	switch {
	case full:
		_ = o.flush()
	case first:
		o.timer.Reset(Patience)
	}
}

// Write implements io.Writer, for lines that do not wait.
func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	o.waiting = append(o.waiting, line...)
	o.mu.Unlock()
	if err := o.flush(); err != nil {
		return 0, err
	}
	return len(line), nil
}

// flush writes all that waits. When it returns, every line that was there before has been written.
func (o *output) flush() error {
	o.writing.Lock()
	defer o.writing.Unlock()
	o.mu.Lock()
	lines := o.waiting
	o.waiting = o.spare[:0]
	o.mu.Unlock()
	if o.spare = lines; cap(lines) > 2*mostWaiting {
		o.spare = nil
	}
	if len(lines) == 0 {
		return nil
	}
	_, err := o.to.Write(lines)
	return err
}
