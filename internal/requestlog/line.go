package requestlog

import (
	"log/slog"
	"net/netip"
	"strconv"
	"time"
)

// Message is the message of a request line.
const Message = "request"

// Line holds the logged fields of a request.
type Line struct {
	ID      string // letters, digits, - _ .
	Method  string
	Route   string // the pattern, never the path, which contains user names
	Status  int
	Took    time.Duration
	Address netip.Addr    // of the client; invalid = none
	Term    func() uint64 // of Raft; nil = none
	Code    string        // of the error; "" = none
}

// Attrs returns the line's attributes for any logger, with capacity for three more.
func (l Line) Attrs() []slog.Attr {
	attrs := append(
		make([]slog.Attr, 0, 11),
		slog.String("request_id", l.ID),
		slog.String("method", l.Method),
		slog.String("route", l.Route),
		slog.Int("status", l.Status),
		slog.Float64("duration_ms", l.durationMS()),
	)
	if l.Address.IsValid() {
		attrs = append(attrs, slog.String("client_ip", l.Address.String()))
	}
	if l.Term != nil {
		attrs = append(attrs, slog.Uint64("term", l.Term()))
	}
	if l.Code != "" {
		attrs = append(attrs, slog.String("code", l.Code))
	}
	return attrs
}

func (l Line) durationMS() float64 { return float64(l.Took.Microseconds()) / 1000 }

// appendJSON appends Attrs as slog.JSONHandler would format them. None of the strings needs escaping.
func (l Line) appendJSON(b []byte) []byte {
	b = append(append(b, `,"request_id":"`...), l.ID...)
	b = append(append(b, `","method":"`...), l.Method...)
	b = append(append(b, `","route":"`...), l.Route...)
	b = strconv.AppendInt(append(b, `","status":`...), int64(l.Status), 10)
	b = strconv.AppendFloat(append(b, `,"duration_ms":`...), l.durationMS(), 'f', -1, 64)
	if l.Address.IsValid() {
		b = append(l.Address.AppendTo(append(b, `,"client_ip":"`...)), '"')
	}
	if l.Term != nil {
		b = strconv.AppendUint(append(b, `,"term":`...), l.Term(), 10)
	}
	if l.Code != "" {
		b = append(append(append(b, `,"code":"`...), l.Code...), '"')
	}
	return b
}
