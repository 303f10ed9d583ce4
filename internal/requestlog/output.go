package requestlog

import (
	"io"
	"sync"
	"time"
)

const (
	// FlushInterval is the maximum time for which a request line is buffered.
	FlushInterval = 50 * time.Millisecond

	maxBuffered = 64 << 10 // bytes; a full buffer is flushed early
)

// lineBuffer buffers whole lines.
//
// Lines enter the buffer in order, and each flush writes all of them, which preserves that order. If the log's reader
// is slow, requests continue until the buffer is full and then block.
type lineBuffer struct {
	to    io.Writer
	timer *time.Timer // flushes buf

	writing sync.Mutex // held during writes to the underlying writer; acquired before mu
	spare   []byte     // guarded by writing: the buffer that was written last

	mu  sync.Mutex
	buf []byte
}

func newLineBuffer(to io.Writer) *lineBuffer {
	o := &lineBuffer{to: to}
	o.timer = time.AfterFunc(time.Hour, func() { _ = o.flush() }) // there is nowhere to report a logging error
	o.timer.Stop()
	return o
}

// addLine appends a line for a later flush.
func (o *lineBuffer) addLine(appendLine func([]byte) []byte) {
	o.mu.Lock()
	first := len(o.buf) == 0
	o.buf = appendLine(o.buf)
	full := len(o.buf) >= maxBuffered
	o.mu.Unlock()
	switch {
	case full:
		_ = o.flush()
	case first:
		o.timer.Reset(FlushInterval)
	}
}

// Write implements io.Writer, for lines that are flushed immediately.
func (o *lineBuffer) Write(line []byte) (int, error) {
	o.mu.Lock()
	o.buf = append(o.buf, line...)
	o.mu.Unlock()
	if err := o.flush(); err != nil {
		return 0, err
	}
	return len(line), nil
}

// flush writes the buffer. When it returns, all earlier lines have been written.
func (o *lineBuffer) flush() error {
	o.writing.Lock()
	defer o.writing.Unlock()
	o.mu.Lock()
	lines := o.buf
	o.buf = o.spare[:0]
	o.mu.Unlock()
	if o.spare = lines; cap(lines) > 2*maxBuffered {
		o.spare = nil
	}
	if len(lines) == 0 {
		return nil
	}
	_, err := o.to.Write(lines)
	return err
}
