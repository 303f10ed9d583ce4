package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/session"
)

// application is a service account that keeps sessions of its own. What it is like is a blob beside the account's
// record.
type application struct {
	session.Application      // Sessions is not kept up
	salt                     [32]byte
	user                     uint32 // its account
	visitors                 string // the user that those sessions belong to which are nobody's
	sessions                 int    // recorded
	spaces                   []uint32
	settings                 *Settings
	generation               uint64 // see keyspace_classify.go
	reclassifying            bool
	userSessions, unreadable int
	sessionBytes             int64
	anonymous                *btree.BTreeG[uint64] // the sequence numbers of its anonymous sessions

	tables      [databaseCount]kvstore.Table
	expiries    [databaseCount]int64 // of the tables, as in users.expiries
	notifyFlags string               // keyspace.NotifySetting
}

// Settings is what a node needs to prepare the commands of an application. It is immutable.
type Settings struct {
	session.Application          // without Sessions and Usage
	Salt                [32]byte // see HashName
	Generation          uint64   // for fsmpb.Transaction and fsmpb.Classify
	Reclassifying       bool     // stored keys may not match the settings yet
}

// space is a part of an application's sessions. What its record says of it never changes, so that snapshots read it
// beside applies.
type space struct {
	of       *application // of which snapshots read the account's slot alone
	database uint8
	prefix   string
	sessions *btree.BTreeG[uint64] // their sequence numbers
	expiring int                   // those with a TTL
}

type spaceKey struct {
	user     uint32
	database uint8
	prefix   string
}

// spaceOf returns the space for a new session, and makes it if need be. Where an application has too many prefixes
// already the session has none.
func (s *state) spaceOf(a *application, database uint8, prefix string) uint32 {
	ss := &s.sessions
	if place, known := ss.spacePlaces[spaceKey{a.user, database, prefix}]; known &&
		(prefix == "" || ss.spaces[place].sessions.Len() > 0) {
		return place
	}
	used := 0
	for _, place := range a.spaces {
		if sp := ss.spaces[place]; sp.database == database && sp.prefix != "" && sp.sessions.Len() > 0 {
			used++
		}
	}
	if used >= session.MaxPrefixes {
		prefix = ""
	}
	key := spaceKey{a.user, database, prefix}
	if place, known := ss.spacePlaces[key]; known {
		return place
	}
	return ss.addSpace(&space{
		of: a, database: database, prefix: strings.Clone(prefix), sessions: btree.NewOrderedG[uint64](accountsDegree),
	})
}

// addSpace reuses the index of an empty space once the application has many, since clients choose prefixes.
func (ss *sessions) addSpace(sp *space) (index uint32) {
	a := sp.of
	empty := slices.IndexFunc(a.spaces, func(i uint32) bool { return ss.spaces[i].sessions.Len() == 0 })
	if empty >= 0 && len(a.spaces) > session.MaxPrefixes {
		index = a.spaces[empty]
		delete(ss.spacePlaces, ss.spaces[index].key())
		ss.spaces = slices.Clone(ss.spaces) // snapshots share the slice
		ss.spaces[index] = sp
	} else {
		index = uint32(len(ss.spaces))
		ss.spaces, a.spaces = append(ss.spaces, sp), append(a.spaces, index)
	}
	ss.spacePlaces[sp.key()] = index
	return index
}

func (sp *space) key() spaceKey { return spaceKey{sp.of.user, sp.database, sp.prefix} }

// addToSpace indexes and accounts the session of an application; removeFromSpace undoes that.
func (s *state) addToSpace(r *sessionRec) {
	s.updateSpace(r, 1, (*btree.BTreeG[uint64]).ReplaceOrInsert)
}
func (s *state) removeFromSpace(r *sessionRec) { s.updateSpace(r, -1, (*btree.BTreeG[uint64]).Delete) }

func (s *state) updateSpace(r *sessionRec, sign int, update func(*btree.BTreeG[uint64], uint64) (uint64, bool)) {
	if !r.ofApplication() {
		return
	}
	x := s.extrasOf(r)
	sp := s.sessions.spaces[x.space]
	if update(sp.sessions, r.seq); !s.isVisitor(r) {
		sp.of.userSessions += sign
	} else if !s.isUnreadable(r) {
		update(sp.of.anonymous, r.seq)
	}
	sp.of.unreadable += sign * int(bit(s.isUnreadable(r)))
	sp.expiring += sign * int(bit(x.idleMS != 0))
	sp.of.sessions += sign
	sp.of.sessionBytes += int64(sign) * sessionSize(s.arena.Get(x.value))
}

// applicationOf returns the application that a session belongs to, nil when a key opens it.
func (s *state) applicationOf(r *sessionRec) *application {
	if !r.ofApplication() {
		return nil
	}
	return s.sessions.spaces[s.extrasOf(r).space].of
}

// isVisitor reports whether a session is an application's and nobody's.
func (s *state) isVisitor(r *sessionRec) bool {
	a := s.applicationOf(r)
	return a != nil && string(s.userName(r.user)) == a.visitors
}

// findApplication returns the application of a folded name, nil when there is none.
func (s *state) findApplication(name string) *application {
	if len(s.users.applications) == 0 {
		return nil
	}
	return s.users.applications[s.findUser(name)]
}

// storeApplication puts what an application is like beside the record of its account, in place of what stood there.
func (s *state) storeApplication(a *application) {
	a.visitors = a.Name + session.PeopleMark
	a.settings = &Settings{
		Application: a.Application, Salt: a.salt, Generation: a.generation, Reclassifying: a.reclassifying,
	}
	if a.anonymous == nil {
		a.anonymous = btree.NewOrderedG[uint64](accountsDegree)
	}
	u := s.mutUser(a.user)
	s.arena.Drop(u.application, s.shared)
	u.application = s.arena.Put(a.encode())
	s.users.applications[a.user] = a
}

// SettingsToProto returns what an admin chooses of an application.
func SettingsToProto(a session.Application) *fsmpb.ApplicationSettings {
	return &fsmpb.ApplicationSettings{
		Policy: a.Policy, UserField: a.UserField, Realm: a.People, SessionPatterns: slices.Clone(a.SessionPatterns),
		MaxMemoryBytes: a.MaxMemoryBytes, Eviction: string(a.Eviction), ScriptsDisabled: a.ScriptsDisabled,
		Framework: a.Framework, Profile: a.Profile,
	}
}

func newApplication(name string, m *fsmpb.ApplicationSettings, createdMS int64) *application {
	return &application{generation: 1, Application: session.Application{
		Name: name, Policy: m.GetPolicy(), UserField: m.GetUserField(), People: m.GetRealm(),
		SessionPatterns: slices.Clone(m.GetSessionPatterns()), MaxMemoryBytes: m.GetMaxMemoryBytes(),
		Eviction: session.Eviction(m.GetEviction()), ScriptsDisabled: m.GetScriptsDisabled(),
		Framework: m.GetFramework(), Profile: m.GetProfile(), CreatedAt: time.UnixMilli(createdMS).UTC(),
	}}
}

// shown is the application as others see it.
func (a *application) shown() session.Application {
	out := a.Application
	out.SessionPatterns, out.Sessions = slices.Clone(a.SessionPatterns), a.sessions
	return out
}

// ApplicationOf returns the settings of the application that a key opens, or nil.
func (m *Machine) ApplicationOf(key session.KeyHash) *Settings {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if a := m.openedBy(key); a != nil {
		return a.settings
	}
	return nil
}

// Application finds an application by its folded name.
func (m *Machine) Application(name string) (a session.Application, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	of := m.state.findApplication(name)
	if of == nil {
		return a, false
	}
	return m.state.describe(m.state.memoryUse(), of), true
}

// Applications returns all applications in the order of their names.
func (m *Machine) Applications() []session.Application {
	return reading(m, func(s *state) []session.Application {
		out := make([]session.Application, 0, len(s.users.applications))
		use := s.memoryUse()
		for _, a := range s.users.applications { // sorted below
			out = append(out, s.describe(use, a))
		}
		slices.SortFunc(out, func(a, b session.Application) int { return strings.Compare(a.Name, b.Name) })
		return out
	})
}
