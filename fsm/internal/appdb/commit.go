package appdb

import (
	"strings"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// encodeSessions must precede commit.
func (o *overlay) encodeSessions() error {
	for _, k := range o.keys {
		if k.storesSession() {
			o.encodeSession(k)
		}
	}
	return o.err
}

// commit applies the overlay to the state. After an error no key of the transaction has changed.
func (o *overlay) commit() error {
	for _, k := range o.keys {
		if k.storesSession() {
			if err := o.validateSession(k); err != nil {
				return err
			}
		}
		if k.keepsSession() {
			k.continues.kept = true
		}
	}
	growth := o.memoryGrowth()
	if err := o.reserveMemory(growth); err != nil {
		return err
	}
	o.app.allocatedBytes += growth.allocated
	for db, flushed := range o.flushed {
		if flushed {
			o.t.clearPlainKeys(o.app, db)
		}
	}
	for _, k := range o.keys {
		o.removeOldContent(k)
	}
	for _, k := range o.keys {
		o.commitKey(k)
	}
	for _, k := range o.keys { // create sessions last, because doing so at a session limit may evict any other session
		if k.storesSession() && !k.keepsSession() {
			o.createSession(k)
		}
	}
	o.commitScriptTime()
	o.emitEvents()
	return nil
}

// removeOldContent removes what is stored under a key if it has expired, or if it is a session that the transaction has
// ended.
func (o *overlay) removeOldContent(k *txKey) {
	if !k.isStored() {
		o.removeExpiredContent(k)
	}
	if k.readUpdatesTombstone() {
		o.t.updateTombstone(o.app, k.hash, (*tombstone).countReadAfterLogout)
	}
	switch {
	case k.session == nil || k.session.kept:
	case k.owner == "":
		o.t.sessions.Remove(k.session.ref, EndDeleted)
	default:
		o.t.sessions.Remove(k.session.ref, EndReplaced)
	}
}

func (o *overlay) removeExpiredContent(k *txKey) {
	if it := o.app.databases[k.db].Get(k.hash); it != nil {
		o.t.removePlainKey(o.app, k.db, it, keyspace.ClassExpired)
		return
	}
	if s, _ := o.t.sessions.ByKey(k.hash); s.Ref != 0 && k.isSelectable() {
		o.t.sessions.RemoveEnded(s.Ref)
	}
}

// commitKey writes one key of the transaction to the state. New sessions are created separately.
func (o *overlay) commitKey(k *txKey) {
	t := o.t
	if k.endsRequest {
		t.updateTombstone(o.app, k.hash, (*tombstone).countAnonymousSessionSave)
	}
	if k.suppressed != nil {
		o.reportSuppressedWrite(k)
	}
	if o.mustRecordAccess(k) {
		t.sessions.RecordAccess(k.session.ref, t.env.ClockMS)
	}
	if !k.dirty {
		if k.readRenewsSession() {
			t.sessions.Touch(k.session.ref)
		}
		return
	}
	if !k.isSession {
		t.putPlainKey(o.app, k.db, &kvstore.Item{Hash: k.hash, Name: strings.Clone(k.name), Entry: k.Entry})
		o.countEdit(k)
	} else if k.item != nil {
		t.deletePlainKey(o.app, k.db, k.hash)
	}
	if k.keepsSession() {
		o.updateSession(k)
	}
	if o.isWatched(k) {
		t.deletePlainKey(o.app, watchDatabase, k.hash)
	}
}
