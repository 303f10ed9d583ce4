package fsm

import (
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
			s.endDead(slot)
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
		s.endByCommand(c.session.slot, CauseReplaced)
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
