package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// slidingTimeout is a sliding timer of a policy. It computes a session's expiry from its last recorded use, and keeps
// expired sessions from being revived by a policy change.
type slidingTimeout struct {
	span int64 // forever = none

	// lapsed is a cutoff: sessions last used at or before it had already expired when a policy change lengthened the
	// timeout. So that they stay expired until they are removed, they keep lapsedSpan, the shortest timeout that any of
	// them had.
	lapsed     int64
	lapsedSpan int64
}

// expiry returns the deadline for a recorded time. It is monotonic in recorded, and strictly increasing where finite.
func (t *slidingTimeout) expiry(recorded int64) int64 {
	switch {
	case recorded <= t.lapsed:
		return recorded + min(t.lapsedSpan, t.span)
	case t.span == forever:
		return forever
	}
	return recorded + t.span
}

// setSpan changes the timeout to span without reviving sessions that expired under the old one. oldest is the earliest
// recorded use of any session with this timer; hasSessions is false if there is none.
func (t *slidingTimeout) setSpan(span, clock, oldest int64, hasSessions bool) {
	if !hasSessions || oldest > t.lapsed {
		t.lapsed, t.lapsedSpan = noLapse, 0
	}
	if span > t.span && hasSessions && oldest <= clock-t.span {
		if t.lapsed == noLapse {
			t.lapsedSpan = t.span
		}
		t.lapsedSpan = min(t.lapsedSpan, t.span)
		t.lapsed = max(t.lapsed, clock-t.span)
	}
	t.span = span
}

func (t *slidingTimeout) encodeLapse() *fsmpb.Lapse {
	if t.lapsed == noLapse {
		return nil
	}
	return &fsmpb.Lapse{UntilMs: t.lapsed, SpanMs: t.lapsedSpan}
}

// restoreLapse restores the cutoff up to which sessions stay expired after a timeout was lengthened; m may be nil. The
// cutoff must cover only expired sessions, or it would end active ones.
func (t *slidingTimeout) restoreLapse(m *fsmpb.Lapse, clockMS int64) *session.Error {
	if m == nil {
		return nil
	}
	t.lapsed, t.lapsedSpan = m.UntilMs, m.SpanMs
	maxSpan := 2*contract.MaxTimeout + session.PromptPeriod
	return cmp.Or(
		check.Range("span_ms", m.SpanMs, 1, maxSpan.Milliseconds()),
		check.Range("until_ms", m.UntilMs, 0, clockMS-m.SpanMs),
	)
}

// noLapse precedes every recorded time.
const noLapse = int64(-1)
