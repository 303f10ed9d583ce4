package appdb

import (
	"iter"

	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/compress"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Sessions is what this package needs of the table of sessions. A SessionRef or Session is valid until the session is
// written or removed.
type Sessions interface {
	// ByKey returns the stored session key with a hash, active or not. If there is none, taken reports whether the hash
	// is a current or retired key of another kind of session.
	ByKey(hash session.KeyHash) (s Session, taken bool)
	// BySeq returns a stored session key.
	BySeq(seq uint64) Session
	// IsActive reports whether a session has neither expired nor been revoked.
	IsActive(SessionRef) bool
	// EndOf returns how a session that is not active has ended.
	EndOf(SessionRef) End
	// Revoked iterates, in the order of their creation, over the stored session keys that are revoked.
	Revoked() iter.Seq[Session]
	// Timers returns the effective timeouts of a session.
	Timers(SessionRef) Timers
	// PolicyTimeouts returns the limits that its policy puts on a session.
	PolicyTimeouts(SessionRef) PolicyTimeouts
	// NewSessionTimeouts is PolicyTimeouts for a session that an application creates at nowMS.
	NewSessionTimeouts(app *Application, nowMS int64) PolicyTimeouts
	// HasRoomFor reports whether n more sessions can be stored, each with a new user.
	HasRoomFor(n int) bool
	// IsUserDisabled reports whether a user exists and is disabled.
	IsUserDisabled(name string) bool
	// MemoryBytes returns the accounted bytes of all sessions and users.
	MemoryBytes() int64

	// Create stores a session of an application for owner, which is a user or the application's AnonymousOwner. To stay
	// within the limits on sessions, it may remove any other session. random is the source of the session's ID.
	Create(app *Application, owner string, c Content, random interface{ Uint64() uint64 }) SessionRef
	// Update replaces the content of an active session, and records a use at c.Timer.UsedMS.
	Update(ref SessionRef, c Content)
	// Rewrite replaces the content of an active session whose key and timer stay as they are.
	Rewrite(ref SessionRef, c Content)
	// Touch records a use of an active session at the replicated clock.
	Touch(SessionRef)
	// RecordAccess records a read or write of an anonymous session for the order of eviction. It extends no timeout.
	RecordAccess(ref SessionRef, atMS int64)
	// Remove removes an active session for the reason EndDeleted, EndReplaced or EndEvicted.
	Remove(ref SessionRef, reason EndReason)
	// RemoveEnded removes a session that is not active.
	RemoveEnded(SessionRef)
	// ReportLoginAfterRevoke emits the event for the first session of a user who was just revoked.
	ReportLoginAfterRevoke(SessionRef)
	// ReportSuppressedWrite emits the event for a write that a tombstone or a ban has suppressed.
	ReportSuppressedWrite(Report)
	// ReportEviction emits the event for an anonymous session that is being evicted.
	ReportEviction(SessionRef, Report)
	// NextVersion returns a number that is higher than all that it has returned.
	NextVersion() uint64
}

// SessionRef identifies a stored session within this process; 0 = none.
type SessionRef uint32

// Session describes a stored session key. Its slices alias the state. The zero Session stands for none.
type Session struct {
	Ref       SessionRef
	Group     GroupID
	Seq       uint64
	Key       session.KeyHash // see Settings.key
	Name      []byte
	User      []byte // the name of its user, or the application's AnonymousOwner
	Value     compress.Value
	CreatedMS int64
	AccessMS  int64 // see Sessions.RecordAccess; 0 = none
	Timer     Timer
	// FieldsLength is the length in bytes of the blob that holds Name, AccessMS and the TTL.
	FieldsLength int
}

// Timer is the TTL of a session key, in milliseconds. The key expires at UsedMS + TTLMS + WindowMS.
type Timer struct {
	UsedMS   int64 // the last recorded use
	TTLMS    int64 // 0 = none; the policy's idle timeout applies if it has one
	WindowMS int64 // the touch window
}

// Timers are the ID and the effective timeouts of a session, in milliseconds; 0 = none.
type Timers struct {
	ID                             session.ID
	IdleMS, InactivityMS, WindowMS int64
}

// Content is what a transaction stores under a session key.
type Content struct {
	Key      session.KeyHash
	Name     string
	Location Location // see Table.EnsureGroup
	Value    compress.Value
	Timer    Timer
	// HasNewTTL means that Timer lacks the touch window, which the session's policy derives from the TTL.
	HasNewTTL bool
}

// End describes how a session has ended.
type End struct {
	Reason  EndReason
	Revoked bool // even if the session has since expired
	// TimeoutMS is the time from the session's last use to its deadline; 0 = none. It is set only if Revoked is.
	TimeoutMS int64
}

// EndReason classifies the causes for which a session ends.
type EndReason uint8

const (
	EndOther    EndReason = iota // a request outside the Redis port, such as a revocation
	EndDeleted                   // a logout
	EndReplaced                  // by the session of another login
	EndIdle                      // it was not used in time
	EndAbsolute                  // at the end of its absolute lifetime
	EndEvicted
)

// IndexSession must be called after a session key is stored or its content is replaced.
func (t *Table) IndexSession(s Session) {
	g := t.groups[s.Group]
	g.sessions.ReplaceOrInsert(s.Seq)
	if t.isEvictable(s) {
		g.app.anonymous.add(s)
	}
	t.adjustCounts(s, 1)
}

// UnindexSession must be called before a session key is removed or its content is replaced.
func (t *Table) UnindexSession(s Session) {
	g := t.groups[s.Group]
	g.sessions.Delete(s.Seq)
	if t.isEvictable(s) {
		g.app.anonymous.remove(s)
	}
	t.adjustCounts(s, -1)
}

// adjustCounts adds delta (1 or -1) to the counters that include a session.
func (t *Table) adjustCounts(s Session, delta int) {
	g := t.groups[s.Group]
	g.app.sessions += delta
	g.app.sessionBytes += int64(delta) * s.size()
	t.totals.sessionBytes += int64(delta) * s.size()
	t.totals.heldSessionBytes += int64(delta) * s.heldBytes()
	if t.isAnonymous(s) {
		t.totals.anonymousSessions += int64(delta)
	} else {
		g.app.userSessions += delta
	}
	if s.isUnreadable() {
		g.app.unreadableSessions += delta
	}
	if s.Timer.TTLMS != 0 {
		g.expiring += delta
	}
}

// SessionUsed must be called before the last use of a session key changes to usedMS.
func (t *Table) SessionUsed(s Session, usedMS int64) {
	if !t.isEvictable(s) {
		return
	}
	anonymous := &t.groups[s.Group].app.anonymous
	anonymous.remove(s)
	s.Timer.UsedMS = usedMS
	anonymous.add(s)
}

// SessionEnded must be called before a session key is removed. It leaves a tombstone and notifies listeners.
func (t *Table) SessionEnded(s Session, end End) {
	t.recordEnd(s, end)
	app, key := t.groups[s.Group].app, t.keyOf(s)
	switch end.Reason {
	case EndDeleted, EndReplaced: // the command has its own notification
	case EndIdle, EndAbsolute:
		t.notifyRemoval(app, key, keyspace.ClassExpired)
	case EndEvicted:
		t.reportEviction(s)
		t.notifyRemoval(app, key, keyspace.ClassEvicted)
	default:
		t.notifyRemoval(app, key, keyspace.ClassGeneric)
	}
}

func (t *Table) applicationOf(s Session) *Application { return t.groups[s.Group].app }

func (t *Table) isAnonymous(s Session) bool {
	return string(s.User) == t.groups[s.Group].app.anonymousOwner
}

// isUnreadable reports whether the application's framework profile could not parse the value.
func (s Session) isUnreadable() bool { return s.Value.Tag()&unreadableBit != 0 }

func (s Session) size() int64 { return sessionSize(len(s.Name), string(s.User), s.Value) }

// heldBytes returns the part of Sessions.MemoryBytes that the session takes, without its user.
func (s Session) heldBytes() int64 {
	return budget.SessionRecordBytes + mem.BlobSize(s.FieldsLength) + mem.BlobSize(len(s.Value))
}

func (t *Table) idOf(s Session) keyID { return keyID{t.groups[s.Group].DB, s.Key} }

func (t *Table) keyOf(s Session) namedKey { return namedKey{keyID: t.idOf(s), name: string(s.Name)} }
