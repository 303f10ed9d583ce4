package session

import (
	"net/netip"
	"time"
)

// Filter selects sessions; the zero Filter selects all that are not permanent. Fields combine with "and".
type Filter struct {
	User           string
	UserPrefix     string // matches users whose names start with it
	ClientAddress  netip.Addr
	Policy         string
	IdleLongerThan time.Duration // 0 = any
	Permanent      bool          // selects permanent sessions instead of the others
	Application    string        // selects this application's sessions
}

// IsZero reports whether no field of the filter is set.
func (f Filter) IsZero() bool { return f == Filter{} }

// UserSessionFilter selects sessions of one user. The zero value selects all that are not permanent.
type UserSessionFilter struct {
	Permanent     bool // the permanent ones instead
	ExceptCurrent bool // not the caller's own
	// Numbers selects at most MaxSessionNumbers sessions, permanent or not; nil = all. Numbers without an active session
	// are ignored. It cannot be combined with the other fields.
	Numbers []uint64
}

// SessionList is one page of sessions, in creation order or reversed. NextCursor is empty on the last page.
type SessionList struct {
	Items      []Session
	NextCursor string
	ResponseMeta
}

// RevokeResult is the result of a bulk revocation.
type RevokeResult struct {
	Count int // active sessions that were revoked
	ResponseMeta
}
