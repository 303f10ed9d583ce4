package loglimit

import (
	"context"
	"log/slog"
)

// NewSampler returns a handler that passes all records to next while check returns nil. Otherwise it passes one of each
// level and message per Interval, with the error as "sampled_because" and the number of omitted ones as "sampled_out".
//
// check is called for each record, also concurrently. It must neither block nor log.
func NewSampler(next slog.Handler, check func() error) slog.Handler {
	return sampler{next: next, check: check, limiter: new(Limiter)}
}

type sampler struct {
	next    slog.Handler
	check   func() error
	limiter *Limiter // shared with the derived handlers
}

func (s sampler) Enabled(ctx context.Context, level slog.Level) bool {
	return s.next.Enabled(ctx, level)
}

func (s sampler) Handle(ctx context.Context, r slog.Record) error {
	cause := s.check()
	if cause == nil {
		return s.next.Handle(ctx, r)
	}
	omitted, ok := s.limiter.allow(r.Level.String() + " " + r.Message)
	if !ok {
		return nil
	}
	r = r.Clone()
	r.AddAttrs(slog.Any("sampled_because", cause), slog.Int("sampled_out", omitted))
	return s.next.Handle(ctx, r)
}

func (s sampler) WithAttrs(attrs []slog.Attr) slog.Handler {
	s.next = s.next.WithAttrs(attrs)
	return s
}

func (s sampler) WithGroup(name string) slog.Handler {
	s.next = s.next.WithGroup(name)
	return s
}
