package session

import (
	"context"
	"encoding/json"
	"net/netip"
	"time"
)

// EventKind names what happened, or what a follower is told about the stream itself.
type EventKind string

// What the log did.
const (
	EventLogin         EventKind = "login"
	EventLoginRepeated EventKind = "login_repeated" // the same session under a new key: the first one opens nothing
	EventKeyRotated    EventKind = "key_rotated"
	// EventLoginAfterRevoke follows the login of an application's user within five minutes of a revocation. It often means
	// that a remember-me cookie has undone the revocation.
	EventLoginAfterRevoke EventKind = "login_after_revoke"
	// EventReauthenticated is a rotation in which the user proved anew who it is.
	EventReauthenticated EventKind = "reauthenticated"
	EventSessionEnded    EventKind = "session_ended"
	// EventUserSessionsRevoked: the user's sessions are dead from here on. Each one's own end follows.
	EventUserSessionsRevoked EventKind = "user_sessions_revoked"
	EventUserCreated         EventKind = "user_created"
	EventUserChanged         EventKind = "user_changed"
	EventUserDeleted         EventKind = "user_deleted"
)

// What a stream says of itself.
const (
	// EventReset: forget all that earlier events said. The present state follows.
	EventReset EventKind = "reset"
	// EventSession is a session of the present state.
	EventSession EventKind = "session"
	// EventReady: the state was told, if there was a reset. From here on changes follow.
	EventReady EventKind = "ready"
)

// Why there is a reset.
const (
	ResetAsked   = "requested" // the follower wants the present state
	ResetNotKept = "compacted" // this server does not keep the events any more that come next
	ResetHistory = "history"   // the cluster was restored, or sessions were moved into it
)

// EventID is the place of an event in the log: "<history>:<index>:<position>". An IndexToken is one, too: it stands for
// the end of its entry. Ids of one history grow with time, and are the same at every server.
type EventID string

// Event is something that happened to a session or a user, or one of the stream's own. It holds no key. Its JSON is
// that of the API and of webhooks.
type Event struct {
	// ID is "" while the present state is being told: a follower that loses the stream there begins again.
	ID   EventID   `json:"id,omitempty"`
	Kind EventKind `json:"event"`
	Time time.Time `json:"time"` // of the log

	User       string `json:"user,omitempty"`        // whom it is about
	FormerUser string `json:"former_user,omitempty"` // its name until now, if that was another one
	// Session is zero where the event concerns all sessions of the user. Except is the one that lives on then.
	Session ID     `json:"session_id,omitzero"`
	Except  ID     `json:"except_session_id,omitzero"`
	Number  uint64 `json:"number,omitempty"`
	Policy  string `json:"policy,omitempty"`
	// Application keeps the session in a form of its own; "" = a key opens it.
	Application   string     `json:"application,omitempty"`
	ClientAddress netip.Addr `json:"client_ip,omitzero"`
	UserAgent     string     `json:"user_agent,omitempty"`
	Method        string     `json:"method,omitempty"`    // how a log-in or reauthentication was proved
	Cause         string     `json:"cause,omitempty"`     // why a session ended
	Permanent     bool       `json:"permanent,omitempty"` // the session, or those revoked at once, are permanent ones
	Disabled      bool       `json:"disabled,omitempty"`  // the user may not log in
	Reason        string     `json:"reason,omitempty"`    // of a reset
}

// MarshalJSON spells the time as the API does: in UTC, with milliseconds.
func (e Event) MarshalJSON() ([]byte, error) {
	type fields Event
	return json.Marshal(struct {
		fields
		Time string `json:"time"`
	}{fields(e), e.Time.UTC().Format("2006-01-02T15:04:05.000Z")})
}

// Follow says where a stream of events begins.
type Follow struct {
	// After is the id of the last event that the follower knows. "" = it knows none.
	After EventID
	// State asks for the present state first, where After is "".
	State bool
}

// EventBatch is what a follower hears at once.
type EventBatch struct {
	Events []Event // in the order of the log; may be empty
	// At says that everything which was acknowledged anywhere before that time has been told. Zero = nothing is said.
	At time.Time
	// Through is the id of the end of what has been told, with At.
	Through EventID
}

// EventStream is one follower's. It is for one goroutine at a time.
type EventStream interface {
	// Next waits for events, or for the next time to say how far the stream has come, every EventBeat. An error ends the
	// stream; another server may go on with it. CodeUnauthenticated: the follower's key has ended. CodeOverloaded: the
	// follower was so slow that events were dropped that it had not taken. CodeTooStale: this server is cut off.
	Next(context.Context) (EventBatch, error)
	// Close must be called.
	Close()
}

// EventBeat is how often a stream says how far it has come.
const EventBeat = 2 * time.Second

// EventSilence is how long a follower hears nothing before it must take the stream for broken.
const EventSilence = 3 * EventBeat

// Events is for services and admins. A service is told of the sessions that it may check: those that a key opens, and
// those that it keeps itself over the Redis protocol. Addresses, user agents and accounts are for admins alone.
type Events interface {
	// Follow begins a stream. It counts as a use of the key, and so does every minute in which the stream is open.
	// CodeOverloaded: this server has as many followers as it may.
	Follow(ctx context.Context, c Call, f Follow) (EventStream, error)
}
