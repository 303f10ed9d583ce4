package appdb

import (
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Values are immutable, so a command needs the state's lock only to load keys. An overlay with a ReadLock holds that
// lock like any other, except within withoutLock. There it may use its own fields and the keys that it has loaded.

// ReadLock lets a run at one node release the state's lock while it computes. It serves one goroutine.
type ReadLock struct {
	sync.Locker               // the state's read lock
	Table       func() *Table // returns the current table; called with the lock held
	Interrupted func() error  // a result other than nil ends the run
	Checkpoint  func()        // precedes Interrupted while the lock is not held; may block, and may be nil

	held                bool
	lockedAt, checkedAt keyspace.Work
}

// interruptInterval is the work between two calls of ReadLock.Interrupted.
const interruptInterval keyspace.Work = 100_000

// check returns an error if a run that has done this much work must end.
func (l *ReadLock) check(work keyspace.Work) error {
	if l.held && work-l.lockedAt > MaxScriptWork {
		return ErrTooMuchWork
	}
	if work-l.checkedAt < interruptInterval {
		return nil
	}
	l.checkedAt = work
	if !l.held && l.Checkpoint != nil {
		l.Checkpoint()
	}
	return l.Interrupted()
}

// useLock gives the overlay a lock that the caller holds.
func (o *overlay) useLock(l ReadLock) {
	l.held, l.lockedAt, l.checkedAt = true, o.work, o.work
	o.lock = &l
}

func (o *overlay) release() {
	o.lock.held = false
	o.lock.Unlock()
}

// acquire fails the transaction if its application is no longer part of the state.
func (o *overlay) acquire() {
	o.lock.Lock()
	o.lock.held, o.lock.lockedAt = true, o.work
	if o.lock.Table() != o.t {
		o.fail(session.Errorf(session.CodeUnavailable, "the node installed a snapshot; try again"))
	} else if o.t.Find(o.app.settings.Name) != o.app {
		o.fail(session.ErrUnauthenticated())
	}
}

// withoutLock calls f, and releases the lock meanwhile if the overlay has a ReadLock. If the transaction has failed
// afterwards, the caller must not read the state.
func (o *overlay) withoutLock(f func()) {
	if o.lock != nil {
		o.release()
		defer o.acquire()
	}
	f()
}

// withLock calls f from within withoutLock, unless the transaction has failed.
func (o *overlay) withLock(f func()) {
	if o.err != nil {
		return
	}
	o.acquire()
	defer o.release()
	if o.err == nil {
		f()
	}
}

// preload loads all keys that the commands of tx name. It reports whether that took only one hold of the lock, so that
// they describe one moment.
func (o *overlay) preload(tx *fsmpb.Transaction) (oneMoment bool) {
	var keys []namedKey
	settings := o.app.settings
	o.withoutLock(func() {
		for _, op := range tx.Operations {
			command := keyspace.Lookup(op.Name)
			if command == nil || op.Db > ScriptDatabase {
				continue
			}
			args := argumentsOf(op)
			for _, i := range command.KeyIndexes(args) {
				keys = append(keys, settings.key(int(op.Db), args[i]))
			}
		}
	})
	if o.err != nil {
		return false
	}
	o.now = max(o.now, o.t.env.ClockMS)
	o.adoptScriptClock()
	oneMoment = true
	for _, key := range keys {
		if o.work-o.lock.lockedAt > maxPreloadWork {
			o.release()
			o.acquire()
			oneMoment = false
		}
		if o.err != nil {
			return false
		}
		o.loadKey(key)
	}
	return oneMoment
}

// unlockedDatabase is the keyspace.Tx of a command that runs within withoutLock. It overrides the methods that read the
// state.
type unlockedDatabase struct{ database }

// Select implements keyspace.Tx.
func (d unlockedDatabase) Select(db int) keyspace.Tx {
	return unlockedDatabase{database{d.overlay, db}}
}

// Get implements keyspace.Tx.
func (d unlockedDatabase) Get(key string) (e keyspace.Entry) {
	d.withLock(func() { e = d.database.Get(key) })
	return e
}

// Put implements keyspace.Tx.
func (d unlockedDatabase) Put(key string, e keyspace.Entry) {
	d.withLock(func() { d.database.Put(key, e) })
}

// Rename implements keyspace.Tx.
func (d unlockedDatabase) Rename(from, to string) { d.withLock(func() { d.database.Rename(from, to) }) }

// Notify implements keyspace.Tx.
func (d unlockedDatabase) Notify(class keyspace.NotifyClass, name, key string) {
	d.withLock(func() { d.database.Notify(class, name, key) })
}

// Len implements keyspace.Tx.
func (d unlockedDatabase) Len() (n int) {
	d.withLock(func() { n = d.database.Len() })
	return n
}

// Flush implements keyspace.Tx.
func (d unlockedDatabase) Flush() { d.withLock(d.database.Flush) }

// Scan implements keyspace.Tx.
func (d unlockedDatabase) Scan(
	cursor uint64, count int, pattern string, t keyspace.Type,
) (keys []string, next uint64, _ error) {
	d.withLock(func() { keys, next, _ = d.database.Scan(cursor, count, pattern, t) })
	return keys, next, d.err
}
