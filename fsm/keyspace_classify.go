package fsm

import (
	"crypto/sha256"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Nodes classify keys and parse values by an application's profile; the state machine only stores its name. Each change
// of the classification starts a generation. Transactions prepared under an earlier one are rejected, and nodes
// reclassify the stored keys until one of them reports that none is left.

// ErrOldGeneration tells the node to prepare a transaction again.
const ErrOldGeneration keyspace.Error = "TRYAGAIN the profile of the application has changed"

func sameClassification(a, b session.Application) bool {
	return a.Framework == b.Framework && a.Profile == b.Profile && a.UserField == b.UserField && a.People == b.People &&
		slices.Equal(a.SessionPatterns, b.SessionPatterns)
}

func (s *state) classify(c *fsmpb.Classify, r *fsmpb.Result) {
	a := s.findApplication(c.Application)
	switch {
	case a == nil || a.generation != c.Generation:
	case c.DetectedFramework == "":
		a.reclassifying = false
		s.storeApplication(a)
	case a.Framework == "" && a.Profile == "" && len(c.DetectedFramework) <= session.MaxApplicationNameBytes:
		next := &application{Application: a.Application}
		next.Framework = c.DetectedFramework
		s.events.system()
		s.changeApplication(&fsmpb.PutApplication{}, a, next, r)
	}
}

// Settings returns the settings of an application by its folded name, or nil.
func (m *Machine) Settings(application string) *Settings {
	return reading(m, func(s *state) *Settings {
		if a := s.findApplication(application); a != nil {
			return a.settings
		}
		return nil
	})
}

// KeyInfo is a stored key.
type KeyInfo struct {
	DB         int
	Key        string // encoded
	Value      keyspace.Value
	Owner      string // "" = none
	Unreadable bool
}

// inspect calls f with a read-only view of a database, if the application exists.
func (m *Machine) inspect(application string, db int, f func(database)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if a := m.state.findApplication(application); a != nil {
		o := m.state.newOverlay(a, m.state.clock, 0)
		o.tx = &fsmpb.Transaction{}
		f(database{o, db})
	}
}

// WalkKeys calls visit for the keys of an application until it returns false, with the guarantees of SCAN. The state
// is not locked during the calls.
func (m *Machine) WalkKeys(application string, visit func(KeyInfo) bool) {
	for db, cursor := 0, uint64(0); db < keyspace.Databases; db += int(bit(cursor == 0)) {
		var keys []string
		from := cursor
		cursor = 0
		m.inspect(application, db, func(d database) {
			keys, cursor, _ = d.Scan(from, 64, "*", keyspace.TypeNone) // too few keys to exceed the work limit
		})
		for _, key := range keys {
			info := KeyInfo{DB: db, Key: key}
			m.inspect(application, db, func(d database) {
				c := d.lookup(key)
				info.Value, info.Owner, info.Unreadable = c.Value, c.owner, c.unreadable
			})
			if info.Value != nil && !visit(info) {
				return
			}
		}
	}
}

// Reclassify returns the operation that stores the key as the given session key, with the hint's owner. Its reply is 0
// if the value has changed since.
func (k KeyInfo) Reclassify(sessionKey string, hint *fsmpb.OwnerHint) *fsmpb.Operation {
	args := [][]byte{[]byte(sessionKey), []byte(valueDigest(k.Value))}
	return &fsmpb.Operation{Db: uint32(k.DB), Name: opReclassify, Args: args, Hints: []*fsmpb.OwnerHint{hint}}
}

func valueDigest(v keyspace.Value) string {
	sum := sha256.Sum256(encodeValue(v))
	return string(sum[:])
}

func (d database) reclassify(key, digest string, hint *fsmpb.OwnerHint) keyspace.Reply {
	k := d.app.decodeKey(d.db, key)
	c := d.cell(k)
	switch {
	case c.Value == nil || !k.isSession || d.Charge(c.Value.Size()) != nil:
	case valueDigest(c.Value) != digest:
		return keyspace.Int(0)
	case d.admit(c, hint.Owner) != nil: // the user was revoked or disabled while the session was not recognised
		c.clear()
	default:
		c.applyHint(k, hint)
		c.dirty = true
	}
	return keyspace.Int(1)
}

// applyHint makes a cell a session key. An unreadable value keeps the owner.
func (c *cell) applyHint(k keyRef, hint *fsmpb.OwnerHint) {
	if c.keyRef, c.unreadable = k, hint.Unreadable; !hint.Unreadable {
		c.owner, c.endsRequest = hint.Owner, hint.Owner == "" && hint.SavesOncePerRead
	}
}
