package core

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm"
)

// TouchMode is how a use of a session is recorded.
type TouchMode int

// The touch modes.
const (
	TouchNone  TouchMode = iota // the recorded use is recent enough; no write
	TouchAsync                  // acknowledged at once and written with the next batch
	TouchSync                   // written before the response
)

// LastSeenWindow is the precision of a session's recorded last use when no timer depends on it.
const LastSeenWindow = time.Minute

// minTouchMargin is the least time that a pending touch must have to reach the log. It is twice the default request
// timeout, which bounds the elections that a cluster hides from its clients.
const minTouchMargin = 10 * time.Second

// RequiredTouchMode returns how a use, or a tickle, at leader time nowMS must be recorded. Each deadline is the last
// recorded use or activity + timeout + window. So a use within the window needs no write: a session never expires
// early, and at most one window late. A later use must be written, but the response waits for that only if a timer is
// running out.
func RequiredTouchMode(r fsm.SessionRecord, nowMS int64, tickle bool) TouchMode {
	recorded := r.LastActivityMS // never later than the last use
	timed := r.IdleMS != 0 || r.InactivityMS != 0
	if tickle {
		recorded = r.LastUseMS
		timed = r.IdleMS != 0
		if r.NoTickle && !r.Permanent {
			return TouchNone
		}
	}
	since := nowMS - recorded
	switch {
	case !timed && since > max(r.WindowMS, LastSeenWindow.Milliseconds()):
		return TouchAsync // no guarantee depends on it
	case !timed:
		return TouchNone
	case nowMS == 0 || r.WindowMS == 0:
		return TouchSync
	case since <= r.WindowMS/2:
		return TouchNone
	case since <= r.WindowMS:
		return TouchAsync
	case runsOut(r.IdleMS, nowMS-r.LastUseMS):
		return TouchSync
	case !tickle && runsOut(r.InactivityMS, nowMS-r.LastActivityMS):
		return TouchSync
	default:
		return TouchAsync
	}
}

// RequiredTimestampMode returns how a save at leader time nowMS must be recorded if it only advances timestamps in the
// value of a session key. It is never TouchNone: frameworks compute their own expiry from them, without a window.
func RequiredTimestampMode(r fsm.SessionRecord, nowMS int64) TouchMode {
	if nowMS == 0 || r.WindowMS == 0 || runsOut(r.IdleMS, nowMS-r.LastUseMS) ||
		runsOut(r.InactivityMS, nowMS-r.LastActivityMS) {
		return TouchSync
	}
	return TouchAsync
}

// runsOut reports whether too little of a timeout (0 = none) remains to acknowledge a touch before it is written.
func runsOut(timeoutMS, elapsedMS int64) bool {
	return timeoutMS != 0 && timeoutMS-elapsedMS <= max(timeoutMS/2, minTouchMargin.Milliseconds())
}
