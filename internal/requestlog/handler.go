// Package requestlog writes a log in which most lines tell of requests.
//
// A busy node writes thousands of them in a second, and a write to a file or pipe costs more than all else about a
// line. So the lines of requests wait for others, for at most Patience, and are written together. Every other line is
// written at once, after those that wait: all lines stay whole and in their order.
package requestlog

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"time"
)

// Handler is a slog.JSONHandler that can also write the lines of requests. The lines of both look the same.
type Handler struct {
	slog.Handler // of all other lines
	out          *output
	attrs        []slog.Attr // of With
}

// NewHandler logs JSON to w.
func NewHandler(w io.Writer, options *slog.HandlerOptions) *Handler {
	out := newOutput(w)
	return &Handler{Handler: slog.NewJSONHandler(out, options), out: out}
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Handler{h.Handler.WithAttrs(attrs), h.out, append(h.attrs[:len(h.attrs):len(h.attrs)], attrs...)}
}

// WithGroup implements slog.Handler. In a group there are no lines of requests.
func (h *Handler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	return h.Handler.WithGroup(name)
}

// Flush writes the lines that wait in the log that l writes to. A program calls it before it ends.
func Flush(l *slog.Logger) {
	if h, ok := l.Handler().(*Handler); ok {
		_ = h.out.flush() // nobody could be told that the log is broken
	}
}

// Writer writes the lines of requests, at the level Info. Its methods are safe for concurrent use.
type Writer struct {
	out   *output
	begin []byte // of every line, after the time
}

// Requests returns a writer whose lines have the attributes that l has by now; nil when l does not write to a Handler,
// or not at the level Info.
func Requests(l *slog.Logger) *Writer {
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
	return &Writer{out: h.out, begin: begin}
}

// Write logs a request that ended now. The line may wait for others.
func (w *Writer) Write(l Line) {
	now := time.Now()
	w.out.gather(func(b []byte) []byte {
		b = now.AppendFormat(append(b, `{"time":"`...), time.RFC3339Nano)
		b = append(append(b, `",`...), w.begin...)
		return append(l.appendJSON(b), "}\n"...)
	})
}
