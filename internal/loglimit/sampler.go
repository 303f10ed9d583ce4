package loglimit

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// Sampler is a slog.Handler that omits most records while a condition holds. It is safe for concurrent use.
type Sampler struct {
	next  slog.Handler
	check func() error

	// Shared with the derived handlers.
	limiter *Limiter
	omitted *atomic.Uint64
}

// NewSampler returns a handler that passes all records to next while check returns nil. Otherwise it passes one of each
// level and message per Interval, with the error as "sampled_because" and the number of omitted ones as "sampled_out".
//
// check is called for each record, also concurrently. It must neither block nor log.
func NewSampler(next slog.Handler, check func() error) Sampler {
	return Sampler{next: next, check: check, limiter: new(Limiter), omitted: new(atomic.Uint64)}
}

// Omitted returns the number of records that s and its derived handlers have not passed on.
func (s Sampler) Omitted() uint64 { return s.omitted.Load() }

// Enabled implements slog.Handler.
func (s Sampler) Enabled(ctx context.Context, level slog.Level) bool {
	return s.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (s Sampler) Handle(ctx context.Context, r slog.Record) error {
	cause := s.check()
	if cause == nil {
		return s.next.Handle(ctx, r)
	}
	omitted, ok := s.limiter.allow(r.Level.String() + " " + r.Message)
	if !ok {
		s.omitted.Add(1)
		return nil
	}
	r = r.Clone()
	r.AddAttrs(slog.Any("sampled_because", cause), slog.Int("sampled_out", omitted))
	return s.next.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (s Sampler) WithAttrs(attrs []slog.Attr) slog.Handler {
	s.next = s.next.WithAttrs(attrs)
	return s
}

// WithGroup implements slog.Handler.
func (s Sampler) WithGroup(name string) slog.Handler {
	s.next = s.next.WithGroup(name)
	return s
}
