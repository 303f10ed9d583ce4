package redis

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"
)

// The budget counts the bytes of the arguments that a connection keeps. But Go frees a span of its heap only with its
// last object, so a client that sends garbage between such arguments can retain a span with each. Defragmentation
// cannot move them, nor the messages that wait for a slow subscriber. The server closes such connections instead, as
// Redis does at maxmemory-clients (docs/adr/0199-defragmentation-backlog.md).

const (
	// An object retains at most pageBytes plus spanObjects times its size, and at most maxSpanBytes. The figures follow
	// from sizeclasses.go of Go's runtime.
	pageBytes    = 8 << 10
	spanObjects  = 8
	maxSpanBytes = 80 << 10

	heapGapInterval = 250 * time.Millisecond
)

// noteRetainedBytes updates conn.retainedBytes after a command, and before the connection waits for input.
func (c *conn) noteRetainedBytes() {
	objects := c.in.PartialWords + len(c.watches.keys)
	if c.multi != nil {
		objects += c.multi.words
	}
	if c.subscriber != nil {
		objects += c.subscriber.subscriptionCount()
	}
	c.retainedBytes.Store(maxRetainedBytes(objects, c.account.usedBytes()))
}

// noteBlockingCommand is noteRetainedBytes before a command that may keep its arguments for any time.
func (c *conn) noteBlockingCommand(r request) {
	c.noteRetainedBytes()
	c.retainedBytes.Add(maxRetainedBytes(len(r.args), r.held))
}

// maxRetainedBytes bounds the spans that objects with a total size of bytes can keep in use.
func maxRetainedBytes(objects, bytes int) int64 {
	n := int64(objects)
	return min(n*maxSpanBytes, n*pageBytes+spanObjects*int64(bytes))
}

// limitHeapGapsLoop polls Config.HeapGapBytes until ctx is done.
func (s *Server) limitHeapGapsLoop(ctx context.Context) {
	ticker := time.NewTicker(heapGapInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			s.limitHeapGaps()
		case <-ctx.Done():
			return
		}
	}
}

func (s *Server) limitHeapGaps() {
	gapBytes := s.config.HeapGapBytes()
	if gapBytes == 0 {
		return
	}
	s.mu.Lock()
	applications := slices.Collect(maps.Values(s.applications))
	s.mu.Unlock()
	for _, app := range applications {
		closed := app.limitHeapGaps(gapBytes / 2) // some gaps always have other causes
		if closed == 0 {
			continue
		}
		s.metrics.quotaExceeded.WithLabelValues(app.name, quotaBuffers).Add(float64(closed))
		s.quotaLog.Log(s.config.Logger, slog.LevelWarn, app.name,
			"the memory is too fragmented; closing connections with many pending arguments, messages, watches or "+
				"subscriptions",
			slog.String("application", app.name), slog.Int("connections", closed))
	}
}

// limitHeapGaps closes connections until the application cannot retain gapBytes. It returns their number.
func (a *sharedApplicationState) limitHeapGaps(gapBytes int64) (closed int) {
	if hub := a.currentHub(); hub != nil {
		closed = hub.broker.limitHeapGaps(gapBytes)
	}
	victims := a.connectionsRetaining(gapBytes)
	for _, c := range victims {
		c.evict()
	}
	return closed + len(victims)
}

// connectionsRetaining returns the fewest connections without which the application cannot retain gapBytes.
func (a *sharedApplicationState) connectionsRetaining(gapBytes int64) (conns []*conn) {
	type holder struct {
		conn  *conn
		bytes int64
	}
	var holders []holder
	var total int64
	for _, c := range a.connections() {
		if bytes := c.retainedBytes.Load(); bytes > 0 && !c.dismissed.Load() {
			holders = append(holders, holder{c, bytes})
			total += bytes
		}
	}
	slices.SortFunc(holders, func(x, y holder) int { return cmp.Compare(y.bytes, x.bytes) })
	for _, h := range holders {
		if total < gapBytes {
			break
		}
		conns = append(conns, h.conn)
		total -= h.bytes
	}
	return conns
}
