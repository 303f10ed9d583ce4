package fsm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// commit applies the overlay to the state. After an error no key of the transaction has changed.
func (o *overlay) commit() error {
	for _, c := range o.cells {
		if c.dirty && c.isSession && c.Value != nil {
			if err := o.validateSession(c); err != nil {
				return err
			}
		}
		if c.keepsIdentity() {
			c.continues.kept = true
		}
	}
	if err := o.reserveMemory(); err != nil {
		return err
	}
	for db, flushed := range o.flushed {
		if flushed {
			o.s.clearTable(o.app, db)
		}
	}
	for _, c := range o.cells {
		o.removeOld(c)
	}
	for _, c := range o.cells {
		o.store(c)
	}
	for _, c := range o.cells { // last, because a session limit may evict any other session
		if c.dirty && c.isSession && c.Value != nil && !c.keepsIdentity() {
			o.createSession(c)
		}
	}
	o.emitEvents()
	return nil
}

// removeOld removes what has expired under a cell's key, and the session that the transaction has ended.
func (o *overlay) removeOld(c *cell) {
	s := o.s
	if !c.stored() {
		if it := o.app.tables[c.db].Get(c.hash); it != nil {
			s.removeItem(o.app, c.db, it, keyspace.ClassExpired)
		} else if slot := s.findKey(c.hash); slot != 0 && c.db < keyspace.Databases {
			s.removeDead(slot)
		}
	}
	if c.observesTombstone() {
		s.updateTombstone(c.hash, (*tombstone).countRead)
	}
	switch {
	case c.session == nil || c.session.kept:
	case c.owner == "":
		s.removeSession(c.session.slot, CauseLogout)
	default:
		s.removeAndReport(c.session.slot, CauseReplaced)
	}
}

// store writes a cell, unless it is a new session.
func (o *overlay) store(c *cell) {
	s := o.s
	if c.endsRequest {
		s.updateTombstone(c.hash, (*tombstone).countSave)
	}
	if c.suppressed {
		s.countIncident(o.app, session.IncidentStaleWrite, c.name, 1)
	}
	switch {
	case !c.dirty && c.renewedByRead():
		s.useAt(c.session.slot, false, s.clock)
	case !c.dirty && c.usedAt != 0:
		s.useAt(c.session.slot, false, min(c.usedAt, s.clock))
	case !c.dirty:
	case !c.isSession:
		s.putItem(o.app, c.db, &kvstore.Item{Hash: c.hash, Name: strings.Clone(c.name), Entry: c.Entry})
	case c.item != nil:
		s.putItem(o.app, c.db, &kvstore.Item{Hash: c.hash})
	}
	if c.dirty && c.keepsIdentity() {
		o.updateSession(c)
	}
	if c.dirty && o.isWatched(c) {
		s.putItem(o.app, watchDatabase, &kvstore.Item{Hash: c.hash})
	}
}

// renewedByRead reports whether a session without a TTL was read. Its library may never write it again.
func (c *cell) renewedByRead() bool { return c.read && c.session != nil && c.session.ttl == 0 }

// keyEvent is a published message or, if class is set, a keyspace notification.
type keyEvent struct {
	channel, message string

	class     keyspace.Class
	name, key string
	db        int
}

// Listener receives the events of an application on the applying goroutine, with the state locked.
type Listener struct {
	Receive func(session.KeyspaceEvent)
	KeyName func(key string) string // converts an encoded key for the client
}

// listeners maps the name of an application to its listeners at this node. It is no part of the replicated state.
type listeners map[string][]*Listener

// Listen registers a listener until stop is called.
func (m *Machine) Listen(application string, l Listener) (stop func()) {
	m.locked(func() { m.listeners[application] = append(m.listeners[application], &l) })
	return func() {
		m.locked(func() {
			rest := slices.DeleteFunc(m.listeners[application], func(other *Listener) bool { return other == &l })
			if m.listeners[application] = rest; len(rest) == 0 {
				delete(m.listeners, application)
			}
		})
	}
}

func (all listeners) reportGap() {
	for _, some := range all {
		for _, l := range some {
			l.Receive(session.KeyspaceEvent{Kind: session.KeyspaceGap})
		}
	}
}

// notifies interprets notify-keyspace-events. As in Redis, A does not include new keys.
func (a *application) notifies(class keyspace.Class) bool {
	flags := a.notifyFlags
	return strings.ContainsAny(flags, "KE") &&
		(strings.ContainsRune(flags, rune(class)) || class != keyspace.ClassNew && strings.Contains(flags, "A"))
}

func (s *state) emit(a *application, e keyEvent) {
	for _, l := range s.listeners[a.Name] {
		if e.class == 0 {
			l.Receive(session.KeyspaceEvent{Channel: e.channel, Message: e.message})
			continue
		}
		key, db := l.KeyName(e.key), "@"+strconv.Itoa(e.db)+"__:"
		if strings.Contains(a.notifyFlags, "K") {
			l.Receive(session.KeyspaceEvent{Channel: "__keyspace" + db + key, Message: e.name})
		}
		if strings.Contains(a.notifyFlags, "E") {
			l.Receive(session.KeyspaceEvent{Channel: "__keyevent" + db + e.name, Message: key})
		}
	}
}

func (o *overlay) emitEvents() {
	for _, e := range o.events {
		o.s.emit(o.app, e)
	}
	for _, l := range o.s.listeners[o.app.Name] {
		for _, c := range o.cells {
			switch {
			case !c.dirty || c.db >= keyspace.Databases || c.Value == nil:
			case c.Value.Type() != keyspace.TypeList && c.Value.Type() != keyspace.TypeSortedSet:
			case c.isSession:
				l.Receive(session.KeyspaceEvent{Kind: session.KeyspaceReady, DB: c.db, AnyKey: true})
			default:
				l.Receive(session.KeyspaceEvent{Kind: session.KeyspaceReady, DB: c.db, Key: c.name})
			}
		}
	}
}

// notifyRemoval reports a key that no Redis command has removed.
func (s *state) notifyRemoval(a *application, k keyRef, reason keyspace.Class) {
	if k.db >= keyspace.Databases || !a.notifies(reason) {
		return
	}
	name := "del"
	switch reason {
	case keyspace.ClassExpired:
		name = "expired"
	case keyspace.ClassEvicted:
		name = "evicted"
	}
	s.emit(a, keyEvent{class: reason, name: name, db: k.db, key: k.encode()})
}

func (s *state) notifySessionRemoval(r *sessionRec, cause Cause) {
	switch a := s.applicationOf(r); {
	case a == nil || cause == CauseLogout || cause == CauseReplaced: // the command has its own notification
	case cause == CauseIdle || cause == CauseAbsolute || cause == CauseInactive:
		s.notifyRemoval(a, s.keyOf(r), keyspace.ClassExpired)
	case cause == CauseEvicted:
		s.notifyRemoval(a, s.keyOf(r), keyspace.ClassEvicted)
	default:
		s.notifyRemoval(a, s.keyOf(r), keyspace.ClassGeneric)
	}
}
