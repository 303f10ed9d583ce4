package fsm

import (
	"context"
	"iter"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// LocalRunOptions specifies the application and the time for commands that a node runs on its copy of the state.
type LocalRunOptions struct {
	Key           session.KeyHash // of the application
	NowMS         int64           // the log's time
	MaxValueBytes uint32          // as in fsmpb.Transact
	// Checkpoint, if not nil, is called regularly while DryRunUnlocked computes without the state's lock. It may block.
	Checkpoint func()
}

// applicationByKey returns the application that a key belongs to, or nil. The caller holds the lock.
func applicationByKey(m *Machine, key session.KeyHash) *appdb.Application {
	if slot, _ := stateOf(m).findValidKey(key, m.self()); slot != 0 {
		return stateOf(m).applicationOfKey(stateOf(m).sessions.at(slot))
	}
	return nil
}

// DryRun runs a transaction on the current state and discards its writes. It holds the state's lock for a fraction of a
// millisecond, and then gives up; see DryRunResult.Unfinished.
func (m *Machine) DryRun(o LocalRunOptions, tx *fsmpb.Transaction) (out DryRunResult) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	a := applicationByKey(m, o.Key)
	if a == nil {
		out.Err = session.ErrUnauthenticated()
		return out
	}
	return stateOf(m).applications.DryRun(a, tx, o.NowMS, o.MaxValueBytes)
}

// DryRunUnlocked is DryRun for a transaction of any cost. It holds the state's lock only to load keys, and fails with
// CodeOverloaded once ctx is done, or if the old versions of its keys take too much memory.
func (m *Machine) DryRunUnlocked(ctx context.Context, o LocalRunOptions, tx *fsmpb.Transaction) (out DryRunResult) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	a := applicationByKey(m, o.Key)
	if a == nil {
		out.Err = session.ErrUnauthenticated()
		return out
	}
	lock := readLock(ctx, m)
	lock.Checkpoint = o.Checkpoint
	return stateOf(m).applications.DryRunUnlocked(a, tx, o.NowMS, o.MaxValueBytes, lock)
}

// readLock returns the lock for a run that ends with ctx.
func readLock(ctx context.Context, m *Machine) appdb.ReadLock {
	return appdb.ReadLock{
		Locker: m.mu.RLocker(),
		Table:  func() *appdb.Table { return stateOf(m).applications },
		Interrupted: func() error {
			if ctx.Err() == nil {
				return nil
			}
			return session.Errorf(session.CodeOverloaded, "the command did not finish in time and had no effect")
		},
	}
}

// IsLogout reports whether the only values that tx, a transaction of c, would store replace users' sessions with
// anonymous ones that are no larger.
func (m *Machine) IsLogout(c *fsmpb.Transact, tx *fsmpb.Transaction) bool {
	var key session.KeyHash
	copy(key[:], c.GetCaller().GetKeyHash())
	return withReadLock(m, func(s *state) bool {
		a := applicationByKey(m, key)
		return a != nil && s.applications.IsLogout(a, tx, c.MaxValueBytes)
	})
}

// WalkKeys calls visit for the keys of an application until it returns false, with the guarantees of SCAN. The state is
// not locked during the calls.
func (m *Machine) WalkKeys(application string, visit func(KeyInfo) bool) {
	for db := range keyspace.Databases {
		if !m.walkDatabase(application, db, visit) {
			return
		}
	}
}

func (m *Machine) walkDatabase(application string, db int, visit func(KeyInfo) bool) bool {
	for cursor := uint64(0); ; {
		var keys []string
		var next uint64
		withApplication(m, application, func(t *appdb.Table, a *appdb.Application) { keys, next = t.ScanKeys(a, db, cursor) })
		for _, key := range keys {
			if info := m.KeyInfo(application, db, key); info.Value != nil && !visit(info) {
				return false
			}
		}
		if next == 0 {
			return true
		}
		cursor = next
	}
}

// KeyInfo reads one key of an application. The Value is nil if there is none.
func (m *Machine) KeyInfo(application string, db int, name string) (info KeyInfo) {
	withApplication(m, application, func(t *appdb.Table, a *appdb.Application) { info = t.KeyInfo(a, db, name) })
	return info
}

// BanExpiry returns when the last ban of a user ("" = none) from one of the names ends, in Unix milliseconds; 0 = there
// is no ban. It holds the lock for one name at a time.
func (m *Machine) BanExpiry(application string, names []string, user string) (expiryMS int64) {
	for _, name := range names {
		withApplication(m, application, func(t *appdb.Table, a *appdb.Application) {
			expiryMS = max(expiryMS, t.BanExpiry(a, name, user))
		})
	}
	return expiryMS
}

// SampleKeys iterates over the databases and names of an application's keys, without holding the lock while it yields.
// It takes turns between the sessions and the plain keys of all databases, so that a large cache hides nothing from a
// caller that stops early.
func (m *Machine) SampleKeys(application string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for queue := appdb.SampleCursors(); len(queue) > 0; queue = queue[1:] {
			cursor := queue[0]
			var names []string
			var more bool
			withApplication(m, application, func(t *appdb.Table, a *appdb.Application) {
				names, more = t.SampleKeys(a, &cursor)
			})
			for _, name := range names {
				if !yield(cursor.DB, name) {
					return
				}
			}
			if more {
				queue = append(queue, cursor)
			}
		}
	}
}

// withApplication calls f with the state read-locked, if the application exists.
func withApplication(m *Machine, name string, f func(*appdb.Table, *appdb.Application)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if a := stateOf(m).applications.Find(name); a != nil {
		f(stateOf(m).applications, a)
	}
}
