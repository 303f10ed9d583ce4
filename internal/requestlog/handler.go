// Package requestlog writes a log that consists mostly of request lines.
//
// A busy node writes thousands of them per second, and the write system call dominates the cost of a line. Request
// lines are therefore buffered for up to FlushInterval. Every other line flushes the buffer and is written immediately,
// so all lines stay intact and in order.
package requestlog

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"time"
)

// Handler is a slog.JSONHandler that can also write buffered request lines, in the same format.
type Handler struct {
	slog.Handler // for all other lines
	out          *lineBuffer
	attrs        []slog.Attr // from WithAttrs
}

// NewHandler logs JSON to w.
func NewHandler(w io.Writer, options *slog.HandlerOptions) *Handler {
	out := newLineBuffer(w)
	return &Handler{Handler: slog.NewJSONHandler(out, options), out: out}
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Handler{h.Handler.WithAttrs(attrs), h.out, append(h.attrs[:len(h.attrs):len(h.attrs)], attrs...)}
}

// WithGroup implements slog.Handler. The result does not support request lines.
func (h *Handler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	return h.Handler.WithGroup(name)
}

// Flush writes the buffered lines of l. Call it before the program exits.
func Flush(l *slog.Logger) {
	if h, ok := l.Handler().(*Handler); ok {
		_ = h.out.flush() // there is nowhere to report a logging error
	}
}

// Writer writes request lines at level Info. It is safe for concurrent use.
type Writer struct {
	out    *lineBuffer
	prefix []byte // of every line, after the time
}

// NewWriter returns a Writer whose lines have l's current attributes. It returns nil if l does not use a Handler or
// level Info is disabled.
func NewWriter(l *slog.Logger) *Writer {
	h, ok := l.Handler().(*Handler)
	if !ok || !h.Enabled(context.Background(), slog.LevelInfo) {
		return nil
	}
	var line bytes.Buffer
	sample := slog.NewRecord(time.Time{}, slog.LevelInfo, Message, 0) // without a time
	if slog.NewJSONHandler(&line, nil).WithAttrs(h.attrs).Handle(context.Background(), sample) != nil {
		return nil
	}
	begin := bytes.TrimSuffix(bytes.TrimPrefix(line.Bytes(), []byte("{")), []byte("}\n"))
	return &Writer{out: h.out, prefix: begin}
}

// Write logs a request that has just finished. The line may be buffered.
func (w *Writer) Write(l Line) {
	now := time.Now()
	w.out.addLine(func(b []byte) []byte {
		b = now.AppendFormat(append(b, `{"time":"`...), time.RFC3339Nano)
		b = append(append(b, `",`...), w.prefix...)
		return append(l.appendJSON(b), "}\n"...)
	})
}
