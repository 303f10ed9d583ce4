package session

import (
	"context"
	"encoding/json"
	"net/netip"
	"time"
)

// EventKind identifies a state change, or a control event of the stream.
type EventKind string

// State changes applied from the log.
const (
	EventLogin EventKind = "login"
	// a retried login: the same session gets a new key, and the first key is invalid
	EventLoginRepeated EventKind = "login_repeated"
	EventKeyRotated    EventKind = "key_rotated"
	// EventLoginAfterRevoke follows the login of an application's user within five minutes of a revocation. It often means
	// that a remember-me cookie has undone the revocation.
	EventLoginAfterRevoke EventKind = "login_after_revoke"
	// EventWriteSuppressed reports that an application wrote the session of a user after its logout or revocation. The
	// write was acknowledged, but not stored. User is empty if the value names none.
	EventWriteSuppressed EventKind = "write_suppressed"
	// EventReauthenticated is a rotation in which the user authenticated again.
	EventReauthenticated EventKind = "reauthenticated"
	EventSessionEnded    EventKind = "session_ended"
	// EventUserSessionsRevoked: the user's sessions are invalid from this point. An end event for each follows.
	EventUserSessionsRevoked EventKind = "user_sessions_revoked"
	EventUserCreated         EventKind = "user_created"
	EventUserChanged         EventKind = "user_changed"
	EventUserDeleted         EventKind = "user_deleted"
)

// Control events of a stream.
const (
	// EventReset: discard all state derived from earlier events. The current state follows.
	EventReset EventKind = "reset"
	// EventSession is one session of the current state.
	EventSession EventKind = "session"
	// EventReady marks the end of the initial state, if one was sent after EventReset. Live changes follow.
	EventReady EventKind = "ready"
)

// The reasons for a reset.
const (
	ResetRequested = "requested" // the subscriber requested the current state
	ResetNotKept   = "compacted" // this server no longer retains the next events
	ResetHistory   = "history"   // the cluster was restored, or was the target of a migration
	ResetRejected  = "rejected"  // the receiver of a webhook keeps rejecting an event
)

// EventID is the position of an event in the log: "<history>:<index>:<position>", where history is a counter that each
// restore increments. A LogPosition is a valid EventID that denotes the end of its entry. Between restores, IDs
// increase and are the same on every server.
type EventID string

// Event is a change to a session or user, or a control event of the stream. It never contains a key. The API and
// webhooks use its JSON encoding.
type Event struct {
	// ID is empty while the current state is being sent. A subscriber that disconnects then must start over.
	ID   EventID   `json:"id,omitempty"`
	Kind EventKind `json:"event"`
	Time time.Time `json:"time"` // replicated time

	User       string `json:"user,omitempty"`        // the affected user
	FormerUser string `json:"former_user,omitempty"` // the previous name, if the user was renamed
	// Session is zero if the event affects all sessions of the user. Except is then the session that is kept.
	Session ID     `json:"session_id,omitzero"`
	Except  ID     `json:"except_session_id,omitzero"`
	Number  uint64 `json:"number,omitempty"`
	Policy  string `json:"policy,omitempty"`
	// Application is the application that stores the session over the Redis protocol; "" = none.
	Application   string     `json:"application,omitempty"`
	ClientAddress netip.Addr `json:"client_ip,omitzero"`
	UserAgent     string     `json:"user_agent,omitempty"`
	Method        string     `json:"method,omitempty"`    // how the user authenticated
	Cause         string     `json:"cause,omitempty"`     // why a session ended
	Permanent     bool       `json:"permanent,omitempty"` // the session, or the sessions revoked together, are permanent
	Disabled      bool       `json:"disabled,omitempty"`  // the user may not log in
	Reason        string     `json:"reason,omitempty"`    // of a reset
}

// MarshalJSON formats the time as the API does: in UTC, with milliseconds.
func (e Event) MarshalJSON() ([]byte, error) {
	type fields Event
	return json.Marshal(struct {
		fields
		Time string `json:"time"`
	}{fields(e), e.Time.UTC().Format("2006-01-02T15:04:05.000Z")})
}

// SubscribeOptions specify where an event stream starts.
type SubscribeOptions struct {
	// After is the id of the last event that the subscriber received; "" = none.
	After EventID
	// State requests the current state first, if After is empty.
	State bool
}

// EventBatch is a group of events delivered together.
type EventBatch struct {
	Events []Event // in log order; may be empty
	// At, unless zero, is a watermark: the events of all writes that any node acknowledged before this time have been
	// delivered.
	At time.Time
	// Through is the position up to which events have been delivered. It is set together with At.
	Through EventID
}

// EventStream is one subscriber's stream. It is not safe for concurrent use.
type EventStream interface {
	// Next waits for events or for the next progress report, sent every EventHeartbeat. An error ends the stream, which
	// can be resumed on another server:
	//   - CodeUnauthenticated: the subscriber's key is no longer valid.
	//   - CodeOverloaded: the subscriber was too slow, and undelivered events were dropped.
	//   - CodeTooStale: this server is partitioned from the cluster.
	Next(context.Context) (EventBatch, error)
	// Close must be called.
	Close()
}

// EventHeartbeat is the interval between a stream's progress reports.
const EventHeartbeat = 2 * time.Second

// EventStreamTimeout is how long a subscriber waits for data before it must consider the stream broken.
const EventStreamTimeout = 3 * EventHeartbeat
