package fsm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// commit applies the overlay to the state. After an error no key of the transaction has changed.
func (o *txOverlay) commit() error {
	for _, c := range o.cells {
		if c.dirty && c.isSession && c.Value != nil {
			if err := o.validateSession(c); err != nil {
				return err
			}
		}
		if c.keepsExistingSession() {
			c.continues.kept = true
		}
	}
	if err := o.reserveMemory(); err != nil {
		return err
	}
	for db, flushed := range o.flushed {
		if flushed {
			o.s.clearPlainKeys(o.app, db)
		}
	}
	for _, c := range o.cells {
		o.removeExpiredOrEndedEntry(c)
	}
	for _, c := range o.cells {
		o.commitKey(c)
	}
	for _, c := range o.cells { // create sessions last, because doing so at a session limit may evict any other session
		if c.dirty && c.isSession && c.Value != nil && !c.keepsExistingSession() {
			o.createSession(c)
		}
	}
	o.commitScriptTime()
	o.emitEvents()
	return nil
}

// removeExpiredOrEndedEntry removes what is stored under a transaction's key if it has expired, or if it is a session
// that the transaction has ended.
func (o *txOverlay) removeExpiredOrEndedEntry(c *txKeyEntry) {
	s := o.s
	if !c.isStored() {
		if it := o.app.tables[c.db].Get(c.hash); it != nil {
			s.removePlainKey(o.app, c.db, it, keyspace.ClassExpired)
		} else if slot := s.findByKeyHash(c.hash); slot != 0 && c.db < keyspace.Databases {
			s.removeEndedSession(slot)
		}
	}
	if c.readUpdatesTombstone() {
		s.updateTombstone(c.hash, (*tombstone).countReadAfterLogout)
	}
	switch {
	case c.session == nil || c.session.kept:
	case c.owner == "":
		s.removeSession(c.session.slot, CauseLogout)
	default:
		s.removeSessionAndReportEnded(c.session.slot, CauseReplaced)
	}
}

// commitKey writes one key of the transaction to the state. New sessions are created separately.
func (o *txOverlay) commitKey(c *txKeyEntry) {
	s := o.s
	if c.endsRequest {
		s.updateTombstone(c.hash, (*tombstone).countAnonymousSessionSave)
	}
	if c.suppressed {
		s.countApplicationFailure(o.app, session.IncidentStaleWrite, c.name, 1)
	}
	switch {
	case !c.dirty && c.readExtendsSessionExpiry():
		s.recordTouchAt(c.session.slot, false, s.ClockMS)
	case !c.dirty:
	case !c.isSession:
		s.putPlainKey(o.app, c.db, &kvstore.Item{Hash: c.hash, Name: strings.Clone(c.name), Entry: c.Entry})
	case c.item != nil:
		s.putPlainKey(o.app, c.db, &kvstore.Item{Hash: c.hash})
	}
	if c.dirty && c.keepsExistingSession() {
		o.updateSession(c)
	}
	if c.dirty && o.isWatched(c) {
		s.putPlainKey(o.app, watchDatabase, &kvstore.Item{Hash: c.hash})
	}
}

// readExtendsSessionExpiry reports whether the transaction read a session that has no TTL. Such a read renews the
// session, because the client library may never write it again.
func (c *txKeyEntry) readExtendsSessionExpiry() bool {
	return c.read && c.session != nil && c.session.ttl == 0
}

// keyspaceEvent is a published message or, if class is set, a keyspace notification.
type keyspaceEvent struct {
	channel, message string

	class     keyspace.NotifyClass
	name, key string
	db        int
}

// KeyspaceListener receives the events of an application on the applying goroutine, with the state locked.
type KeyspaceListener struct {
	Receive func(contract.KeyspaceEvent)
	KeyName func(key string) string // converts an encoded key for the client
}

// listenersByApp maps the name of an application to its listeners at this node. It is no part of the replicated state.
type listenersByApp map[string][]*KeyspaceListener

// AddKeyspaceListener registers a listener until stop is called.
func (m *Machine) AddKeyspaceListener(application string, l KeyspaceListener) (stop func()) {
	m.withWriteLock(func() { m.listeners[application] = append(m.listeners[application], &l) })
	return func() {
		m.withWriteLock(func() {
			rest := slices.DeleteFunc(m.listeners[application], func(other *KeyspaceListener) bool { return other == &l })
			if m.listeners[application] = rest; len(rest) == 0 {
				delete(m.listeners, application)
			}
		})
	}
}

func (all listenersByApp) notifyMissedEvents() {
	for _, some := range all {
		for _, l := range some {
			l.Receive(contract.KeyspaceEvent{Kind: contract.KeyspaceGap})
		}
	}
}

// isNotifyEnabled interprets notify-keyspace-events. As in Redis, A does not include new keys.
func (a *application) isNotifyEnabled(class keyspace.NotifyClass) bool {
	flags := a.notifyFlags
	return strings.ContainsAny(flags, "KE") &&
		(strings.ContainsRune(flags, rune(class)) || class != keyspace.ClassNew && strings.Contains(flags, "A"))
}

func (s *state) emitKeyspaceEvent(a *application, e keyspaceEvent) {
	for _, l := range s.listeners[a.Name] {
		if e.class == 0 {
			l.Receive(contract.KeyspaceEvent{Channel: e.channel, Message: e.message})
			continue
		}
		key, db := l.KeyName(e.key), "@"+strconv.Itoa(e.db)+"__:"
		if strings.Contains(a.notifyFlags, "K") {
			l.Receive(contract.KeyspaceEvent{Channel: "__keyspace" + db + key, Message: e.name})
		}
		if strings.Contains(a.notifyFlags, "E") {
			l.Receive(contract.KeyspaceEvent{Channel: "__keyevent" + db + e.name, Message: key})
		}
	}
}

func (o *txOverlay) emitEvents() {
	for _, e := range o.events {
		o.s.emitKeyspaceEvent(o.app, e)
	}
	for _, l := range o.s.listeners[o.app.Name] {
		for _, c := range o.cells {
			switch {
			case !c.dirty || c.db >= keyspace.Databases || c.Value == nil:
			case !c.Value.Type().Blocking():
			case c.isSession:
				l.Receive(contract.KeyspaceEvent{Kind: contract.KeyspaceReady, DB: c.db, AnyKey: true})
			default:
				l.Receive(contract.KeyspaceEvent{Kind: contract.KeyspaceReady, DB: c.db, Key: c.name})
			}
		}
	}
}

// notifyKeyRemoval reports a key that no Redis command has removed.
func (s *state) notifyKeyRemoval(a *application, k decodedRedisKey, reason keyspace.NotifyClass) {
	if k.db >= keyspace.Databases || !a.isNotifyEnabled(reason) {
		return
	}
	name := "del"
	switch reason {
	case keyspace.ClassExpired:
		name = "expired"
	case keyspace.ClassEvicted:
		name = "evicted"
	}
	s.emitKeyspaceEvent(a, keyspaceEvent{class: reason, name: name, db: k.db, key: k.encode()})
}

func (s *state) notifySessionRemoval(r *sessionRec, cause SessionEndCause) {
	switch a := s.applicationOf(r); {
	case a == nil || cause == CauseLogout || cause == CauseReplaced: // the command has its own notification
	case cause == CauseIdle || cause == CauseAbsolute || cause == CauseInactive:
		s.notifyKeyRemoval(a, s.redisKeyOf(r), keyspace.ClassExpired)
	case cause == CauseEvicted:
		s.notifyKeyRemoval(a, s.redisKeyOf(r), keyspace.ClassEvicted)
	default:
		s.notifyKeyRemoval(a, s.redisKeyOf(r), keyspace.ClassGeneric)
	}
}
