package session

import (
	"net/netip"
	"time"
)

// KeyFingerprint identifies the name of an application's session key in the audit log, as 16 hex digits. It is derived
// with a secret of the application, so it reveals nothing about the name.
type KeyFingerprint string

// MaxKeyFingerprints bounds HistoryQuery.Keys.
const MaxKeyFingerprints = 64

// HistoryQuery selects events of the audit log. Fields combine with "and", and zero fields match every event. An event
// of the kind "gap" reports missing lines, and matches any user, session and kind.
type HistoryQuery struct {
	User    string
	Session ID
	Keys    []KeyFingerprint // any of them; see SessionLookup
	Kind    EventKind        // an event of docs/audit.md
	Since   time.Time        // inclusive
	Until   time.Time        // exclusive
	Before  string           // HistoryPage.Next of an earlier response; "" = start with the newest
	Limit   int              // 0 = DefaultPageSize
}

// HistoryPage is one page of events of the audit log.
type HistoryPage struct {
	Off bool // this node has no readable audit log
	// LeaderOnly reports that this node's audit log has only the events of its own terms as the leader.
	LeaderOnly bool
	// Lagging reports that the newest events are missing, because this node cannot write its audit log now.
	Lagging bool
	Events  []HistoryEvent
	// Next is the HistoryQuery.Before for older events; "" = there are none. It can be set even if Events is short or
	// empty, because one call reads only part of the audit log.
	Next string
	// ReadBackTo is how far back the audit log was read; all later events are reported. Zero = to its beginning.
	ReadBackTo time.Time
}

// HistoryEvent is one event of the audit log; see docs/audit.md. Zero fields were not recorded.
type HistoryEvent struct {
	Time        time.Time
	Kind        EventKind // the audit log has more kinds than event streams
	Description string    // a sentence without its subject

	User          string
	Session       ID
	Number        uint64
	Policy        string
	ClientAddress netip.Addr
	UserAgent     string
	Method        string // how the user authenticated
	Cause         string // why a session ended
	Reason        string // why a login was rejected

	Actor        string // who caused the event; "" = the user's own session, the cluster, or a timeout
	ActorAddress netip.Addr
}
