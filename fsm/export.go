package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) reportBackup(c *fsmpb.ReportBackup) *session.Error {
	by, err := s.authorize(c.Caller, 0)
	if err != nil {
		return err
	}
	if !by.isAdmin() && by.roles&roleBackup == 0 {
		return errMissingRole()
	}
	s.events.add(Event{Kind: EventBackupStarted})
	return nil
}

// Export reads the records that the import commands take from a snapshot. It streams the users, sessions and plain
// keys, so that a node can import a state as large as its own. The caller owns the records. Export is not safe for
// concurrent use.
type Export struct {
	// Outline is the snapshot's state with its configuration, accounts, application keys and tombstones, but without most
	// other users, sessions and keys. It is for reading only.
	Outline *Machine

	open     func() (io.Reader, error)
	restorer any // the *outlineRestorer; see stateOf
	err      error
}

// NewExport reads a snapshot once, and validates each record by itself. Only an import notices records that contradict
// each other, such as two sessions with one id. open returns a reader from the start of the snapshot at each call.
func NewExport(open func() (io.Reader, error)) (*Export, error) {
	r, err := open()
	if err != nil {
		return nil, fmt.Errorf("open snapshot: %w", err)
	}
	b, err := restoreOutline(r)
	if err != nil {
		return nil, fmt.Errorf("read state: %w", err)
	}
	outline := New(Options{})
	outline.current = b.state
	outline.publishSummary()
	return &Export{Outline: outline, open: open, restorer: b}, nil
}

func restorerOf(e *Export) *outlineRestorer { return e.restorer.(*outlineRestorer) }

// Err returns the first error that has ended an iteration early.
func (e *Export) Err() error { return e.err }

// ClusterConfig returns the policies, seal keys, limits and counters as a BeginImport command. The caller must set its
// Origin and History fields.
func (e *Export) ClusterConfig() *fsmpb.BeginImport { return restorerOf(e).encodeClusterConfig() }

// PolicyRevisions returns the earlier absolute lifetimes of the policies that have any, in the order of their names.
func (e *Export) PolicyRevisions() (all []*fsmpb.StoredRevisions) {
	for _, p := range restorerOf(e).policies.sorted() {
		if len(p.pastLifetimes) > 0 {
			all = append(all, p.encodeRevisions())
		}
	}
	return all
}

// Tombstones returns the tombstones and bans, including the bans of revoked sessions that await removal.
func (e *Export) Tombstones() []*fsmpb.Tombstone {
	return restorerOf(e).applications.ExportTombstones()
}

// Users iterates over all users, with or without an account, in the order of their creation. Check Err afterwards.
func (e *Export) Users() iter.Seq[*fsmpb.StoredUser] {
	return func(yield func(*fsmpb.StoredUser) bool) {
		for record := range e.records(block.Users) {
			m := &fsmpb.SnapshotUser{}
			if !e.check(unmarshalVT(record, m)) || !yield(m.User) {
				return
			}
		}
	}
}

// Keys iterates over the plain keys of all applications, in the records that ImportKeys takes. Check Err afterwards.
func (e *Export) Keys() iter.Seq[*fsmpb.StoredKey] {
	return func(yield func(*fsmpb.StoredKey) bool) {
		for record := range e.records(block.Keys) {
			m := &fsmpb.StoredKey{}
			if !e.check(unmarshalVT(record, m)) || !yield(m) {
				return
			}
		}
	}
}

// ExportedSession is a stored session with the deadlines that its policy gives it.
type ExportedSession struct {
	*fsmpb.StoredSession
	DeadlineMS    int64 // without further use; 0 = never
	AbsoluteEndMS int64 // 0 = never
}

// Sessions iterates over the active sessions in creation order. A cluster that has stopped serving for a migration
// exports those that were active at that moment. A cluster that is importing exports all sessions. It needs about 40
// bytes for each session that may have delegated ones. Check Err afterwards.
func (e *Export) Sessions() iter.Seq[ExportedSession] {
	return func(yield func(ExportedSession) bool) {
		b := restorerOf(e)
		parentDeadlinesMS := map[session.ID]int64{}
		for record := range e.records(block.Sessions) {
			m, n, err := b.decodeAnySession(record)
			if !e.check(err) {
				return
			}
			r := &n.rec
			ends := b.policies.at(r.policy).sessionExpiries(r, n.optional, n.relations.claims.times())
			if r.isDelegated() {
				ends.absolute = parentDeadlinesMS[n.relations.parent] // 0 if the parent has ended
			}
			if !b.isExportable(r, ends.earliest()) {
				continue
			}
			if !r.isDelegated() && !r.belongsToApplication() {
				parentDeadlinesMS[r.id] = ends.earliest()
			}
			exported := ExportedSession{proto.CloneOf(m), zeroIfNeverExpires(ends.earliest()), zeroIfNeverExpires(ends.absolute)}
			if !yield(exported) {
				return
			}
		}
	}
}

// isExportable reports whether Export.Sessions includes a session.
func (s *state) isExportable(r *sessionRec, deadlineMS int64) bool {
	at := s.ClockMS
	switch s.migration.phase {
	case PhaseRestoring:
		return true
	case PhaseClosed, PhaseMigrated:
		at = s.migration.atMS
	}
	u := s.users.at(r.user)
	return !u.isDisabled() && !s.users.isBulkRevoked(u, r) && at < deadlineMS
}

var errEndOfSection = errors.New("end of section")

// records iterates over the records of one kind. Each is valid until the next.
func (e *Export) records(kind block.RecordKind) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		r, err := e.open()
		if err == nil {
			err = block.Read(r, func(k block.RecordKind, record []byte) error {
				if k > kind || (k == kind && !yield(record)) {
					return errEndOfSection
				}
				return nil
			})
		}
		if err != nil && !errors.Is(err, errEndOfSection) {
			e.err = cmp.Or(e.err, fmt.Errorf("read snapshot again: %w", err))
		}
	}
}

// check records an error for Err, and reports whether there is none.
func (e *Export) check(err *session.Error) bool {
	if err != nil {
		e.err = cmp.Or(e.err, fmt.Errorf("read snapshot again: %w", err))
	}
	return err == nil
}
