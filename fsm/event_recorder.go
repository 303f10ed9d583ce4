package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/session"
)

// eventRecorder collects the events of one entry. It is nil if events are disabled, and its methods then do nothing.
type eventRecorder struct {
	events []Event
	actor  Actor // of the current command
}

// add records e with the current command's actor.
func (r *eventRecorder) add(e Event) {
	if r != nil {
		e.Actor = r.actor
		r.events = append(r.events, e)
	}
}

// take returns the entry's events and resets r.
func (r *eventRecorder) take() []Event {
	if r == nil {
		return nil
	}
	events := r.events
	*r = eventRecorder{}
	return events
}

// clearActor resets the actor to which events are attributed. It stays empty until the next command's caller is
// authorized.
func (r *eventRecorder) clearActor() {
	if r != nil {
		r.actor = Actor{}
	}
}

// setUnauthenticatedActor attributes the events caused by an invalid key to the address it came from, unless a service
// presented the key.
func (r *eventRecorder) setUnauthenticatedActor(address []byte) {
	if r != nil && r.actor == (Actor{}) {
		r.actor = Actor{Address: parseAddress(address)}
	}
}

func (r *eventRecorder) setSystemActor() {
	if r != nil {
		r.actor = Actor{System: true}
	}
}

// setUserActor attributes the following events to a user without a session, at address.
func (r *eventRecorder) setUserActor(user string, address []byte) {
	if r != nil {
		r.actor = Actor{User: user, Address: parseAddress(address)}
	}
}

// setLoginActor attributes the following events to the session that a password login is about to create.
func (r *eventRecorder) setLoginActor(c *fsmpb.CreateSession, id session.ID) {
	if r != nil && !c.Trusted {
		r.actor = Actor{User: c.User, Session: id, Address: parseAddress(c.Address)}
	}
}

// withoutActor runs f with an empty actor, as for a timeout.
func (r *eventRecorder) withoutActor(f func()) {
	if r == nil {
		f()
		return
	}
	actor := r.actor
	r.clearActor()
	f()
	r.actor = actor
}

// addUserEvent emits the event for a created, changed or deleted account.
func (r *eventRecorder) addUserEvent(before, after *UserRecord, version uint64) {
	if r == nil {
		return
	}
	var e Event
	switch {
	case before == nil:
		e = Event{Kind: EventUserCreated, User: after.Name, UserAfter: &after.User}
		e.PasswordChanged = after.PasswordHash != ""
	case after == nil:
		e = Event{Kind: EventUserDeleted, User: before.Name, UserBefore: &before.User}
	default:
		e = Event{Kind: EventUserChanged, User: after.Name, UserBefore: &before.User, UserAfter: &after.User}
		e.PasswordChanged = before.PasswordHash != after.PasswordHash
	}
	e.Version = version
	r.add(e)
}

// addPolicyEvent emits the event for a created, changed or deleted policy.
func (r *eventRecorder) addPolicyEvent(before, after *session.Policy, version uint64) {
	if r == nil {
		return
	}
	e := Event{Kind: EventPolicyChanged, Version: version, PolicyBefore: before, PolicyAfter: after}
	switch {
	case before == nil:
		e.Kind, e.Policy = EventPolicyCreated, after.Name
	case after == nil:
		e.Kind, e.Policy = EventPolicyDeleted, before.Name
	default:
		e.Policy = after.Name
	}
	r.add(e)
}

// addApplicationEvent emits the event for a created, changed or deleted application.
func (r *eventRecorder) addApplicationEvent(before, after *session.Application, version uint64) {
	if r == nil {
		return
	}
	e := Event{Version: version, ApplicationBefore: before, ApplicationAfter: after}
	switch {
	case before == nil:
		e.Kind, e.User = EventApplicationCreated, after.Name
	case after == nil:
		e.Kind, e.User = EventApplicationDeleted, before.Name
	default:
		e.Kind, e.User = EventApplicationChanged, after.Name
	}
	r.add(e)
}

// setSessionActor attributes the following events to an active session at address.
func (s *state) setSessionActor(slot sessionSlot, address []byte) {
	if s.events == nil {
		return
	}
	r := s.sessions.at(slot)
	s.events.actor = Actor{User: string(s.users.name(r.user)), Session: r.id, Address: parseAddress(address)}
}

// emitSessionEvent emits e with the fields that describe a stored session.
func (s *state) emitSessionEvent(slot sessionSlot, e Event) {
	if s.events == nil {
		return
	}
	r := s.sessions.at(slot)
	relations := s.sessions.relationsOf(r)
	e.User = string(s.users.name(r.user))
	e.Session, e.Number = r.id, r.number
	e.Policy = s.policies.at(r.policy).Name
	e.Address = parseAddress(r.address[:])
	e.Permanent = r.isPermanent()
	e.Label, e.Parent = relations.label, relations.parent
	if a := s.applicationOf(r); a != nil {
		e.Application, e.KeyFingerprint = a.Settings().Name, appdb.Fingerprint(r.key)
	}
	s.events.add(e)
}

// copyAccountForEvent copies an account for an event. It returns nil if there is no account or events are disabled.
func (s *state) copyAccountForEvent(slot userSlot) *UserRecord {
	if s.events == nil || slot == 0 || !s.users.at(slot).hasAccount() {
		return nil
	}
	u := s.userRecord(slot)
	return &u
}
