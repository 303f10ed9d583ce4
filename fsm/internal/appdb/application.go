package appdb

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// SaltBytes is the length of the salt with which an application hashes the names of its keys.
const SaltBytes = 32

// Settings is what a node needs to prepare the commands of an application. It is immutable.
type Settings struct {
	session.Application                 // without Sessions and Usage
	Salt                [SaltBytes]byte // see Settings.key
	Generation          uint64          // for fsmpb.Transaction and fsmpb.Classify
	// the settings changed, and stored keys are still being reclassified as sessions or plain keys
	Reclassifying bool
}

// NewSettings returns the settings of a new application. It does not validate them.
func NewSettings(name string, m *fsmpb.ApplicationSettings, salt []byte, createdMS int64) *Settings {
	s := &Settings{Generation: 1, Application: session.Application{
		Name: name, Policy: m.GetPolicy(), UserField: m.GetUserField(), Realm: m.GetRealm(),
		SessionPatterns: slices.Clone(m.GetSessionPatterns()), MaxMemoryBytes: m.GetMaxMemoryBytes(),
		Eviction: session.Eviction(m.GetEviction()), ScriptsDisabled: m.GetScriptsDisabled(),
		Framework: m.GetFramework(), Profile: m.GetProfile(), CreatedAt: time.UnixMilli(createdMS).UTC(),
	}}
	copy(s.Salt[:], salt)
	return s
}

// SettingsToProto converts the configurable fields of an application.
func SettingsToProto(a session.Application) *fsmpb.ApplicationSettings {
	return &fsmpb.ApplicationSettings{
		Policy: a.Policy, UserField: a.UserField, Realm: a.Realm, SessionPatterns: slices.Clone(a.SessionPatterns),
		MaxMemoryBytes: a.MaxMemoryBytes, Eviction: string(a.Eviction), ScriptsDisabled: a.ScriptsDisabled,
		Framework: a.Framework, Profile: a.Profile,
	}
}

// Encode returns a marshalled fsmpb.StoredApplication.
func (s *Settings) Encode() []byte {
	out, _ := (&fsmpb.StoredApplication{
		Settings: SettingsToProto(s.Application), Salt: s.Salt[:], CreatedMs: s.CreatedAt.UnixMilli(),
		Generation: s.Generation, Reclassifying: s.Reclassifying,
	}).MarshalVT() // fails only for a wrong buffer size
	return out
}

// DecodeSettings converts a stored record. The caller validates the configurable fields.
func DecodeSettings(name string, m *fsmpb.StoredApplication) (*Settings, *session.Error) {
	s := NewSettings(name, m.Settings, m.Salt, m.CreatedMs)
	s.Generation = max(m.Generation, 1)
	s.Reclassifying = m.Reclassifying
	return s, cmp.Or(check.Len("salt", m.Salt, SaltBytes), check.Time("created_ms", m.CreatedMs))
}

// Application is one application's databases, and the counts of its sessions.
type Application struct {
	settings       *Settings
	anonymousOwner string

	databases     [databaseCount]kvstore.Table
	expiries      [databaseCount]int64 // of the databases, as in Table.expiries
	plainKeyBytes int64                // charged for the databases, which are stored outside the arena
	notifyFlags   string               // keyspace.NotifySetting

	groups                                     [databaseCount]*group // nil = the database has never had a session
	anonymous                                  anonymousSessions
	sessions, userSessions, unreadableSessions int
	sessionBytes                               int64 // see Session.size

	freedBytes     int64 // see MostFreedBytes
	allocatedBytes int64 // see MostAllocatedBytes
}

// Settings returns the current settings.
func (a *Application) Settings() *Settings { return a.settings }

// AnonymousOwner returns the name of the user that owns the application's anonymous sessions.
func (a *Application) AnonymousOwner() string { return a.anonymousOwner }

// SessionCount returns the number of the application's stored sessions.
func (a *Application) SessionCount() int { return a.sessions }

// Describe returns a copy of the settings with the number of sessions, but without Usage.
func (a *Application) Describe() session.Application {
	out := a.settings.Application
	out.SessionPatterns = slices.Clone(out.SessionPatterns)
	out.Sessions = a.sessions
	return out
}

// Len returns the number of applications.
func (t *Table) Len() int { return len(t.applications) }

// Find returns the application with a folded name, or nil.
func (t *Table) Find(name string) *Application { return t.applications[name] }

// All iterates over the applications, in an order that differs between replicas.
func (t *Table) All() iter.Seq[*Application] { return maps.Values(t.applications) }

func (t *Table) sortedByName() []*Application { return slices.SortedFunc(t.All(), compareNames) }

func compareNames(a, b *Application) int { return cmp.Compare(a.settings.Name, b.settings.Name) }

// Add adds an application whose name is not taken.
func (t *Table) Add(s *Settings) *Application {
	a := &Application{
		settings:       s,
		anonymousOwner: s.Name + username.RealmSeparator,
		anonymous:      newAnonymousSessions(),
	}
	t.applications[s.Name] = a
	t.recountQuotas()
	return a
}

// Configure replaces the configurable fields of an application. If they classify keys differently, a new generation
// begins.
func (t *Table) Configure(a *Application, to session.Application) {
	next := *a.settings
	next.Application = to
	next.CreatedAt = a.settings.CreatedAt
	if !classifyAlike(a.settings.Application, to) {
		next.Generation++
		next.Reclassifying = a.MemoryBytes() > 0
		t.putMetadata(a, UsersRecognisedKey, nil)
	}
	a.settings = &next
	t.recountQuotas()
}

// Delete removes an application that has no sessions, with its plain keys.
func (t *Table) Delete(a *Application) {
	for db := range a.databases {
		t.clearPlainKeys(a, db)
	}
	delete(t.applications, a.settings.Name)
	t.recountQuotas()
}

// UsesPolicy reports whether any application creates its sessions under the policy.
func (t *Table) UsesPolicy(policy string) bool {
	for a := range t.All() {
		if a.settings.Policy == policy {
			return true
		}
	}
	return false
}

// HasRealmOf reports whether user, a name of the form REALM/ID, has the realm of an application.
func (t *Table) HasRealmOf(user string) bool {
	realm, id, _ := strings.Cut(user, username.RealmSeparator)
	for a := range t.All() {
		s := a.settings
		if id != "" && realm == cmp.Or(s.Realm, s.Name) && s.Realm != session.ClusterRealm {
			return true
		}
	}
	return false
}
