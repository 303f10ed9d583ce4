package appdb

import (
	"slices"
	"strings"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// Location is the part of a session key that is stored in clear.
type Location struct {
	Application string
	DB          int
	Prefix      string // of the key's name
}

// prefixGroup holds the sessions with one Location. Snapshots read that concurrently with apply, so it is immutable.
type prefixGroup struct {
	Location
	app      *Application
	sessions *btree.BTreeG[uint64] // their sequence numbers
	expiring int                   // those with a TTL
}

// GroupID identifies the group of sessions with one Location. It differs between replicas.
type GroupID uint32

// PrefixGroups is the list of all groups at one time. Later changes of the Table do not affect it.
type PrefixGroups []*prefixGroup

// Location returns the location of a group's sessions.
func (g PrefixGroups) Location(id GroupID) Location { return g[id].Location }

// PrefixGroups returns the current groups, in constant time.
func (t *Table) PrefixGroups() PrefixGroups { return t.groups }

// ApplicationOf returns the application of a group's sessions.
func (t *Table) ApplicationOf(id GroupID) *Application { return t.groups[id].app }

// EnsureGroup returns the group for a session that is about to be indexed, and creates it if needed. If the database
// already has too many prefixes, the session joins the group with the empty prefix.
func (t *Table) EnsureGroup(at Location) GroupID {
	if id, found := t.groupIDs[at]; found && (at.Prefix == "" || t.groups[id].sessions.Len() > 0) {
		return id
	}
	a := t.applications[at.Application]
	if t.countPrefixes(a, at.DB) >= contract.MaxPrefixes {
		at.Prefix = ""
	}
	if id, found := t.groupIDs[at]; found {
		return id
	}
	at = Location{Application: a.settings.Name, DB: at.DB, Prefix: strings.Clone(at.Prefix)}
	return t.addGroup(&prefixGroup{Location: at, app: a, sessions: btree.NewOrderedG[uint64](treeDegree)})
}

func (t *Table) countPrefixes(a *Application, db int) (n int) {
	for _, id := range a.groups {
		if g := t.groups[id]; g.DB == db && g.Prefix != "" && g.sessions.Len() > 0 {
			n++
		}
	}
	return n
}

// addGroup stores a group. Once the application has many, it reuses the ID of an empty one, because clients can create
// any number of prefixes.
func (t *Table) addGroup(g *prefixGroup) (id GroupID) {
	a := g.app
	empty := slices.IndexFunc(a.groups, func(id GroupID) bool { return t.groups[id].sessions.Len() == 0 })
	if empty >= 0 && len(a.groups) > contract.MaxPrefixes {
		id = a.groups[empty]
		delete(t.groupIDs, t.groups[id].Location)
		t.groups = slices.Clone(t.groups) // snapshots share the slice
		t.groups[id] = g
	} else {
		id = GroupID(len(t.groups))
		t.groups = append(t.groups, g)
		a.groups = append(a.groups, id)
	}
	t.groupIDs[g.Location] = id
	return id
}

// OldestSession returns the sequence number of the application's oldest session that accept admits, or 0. It gives up
// on a group after maxSkipped sessions. A limit on the total would depend on the order of the groups, which differs
// between replicas.
func (t *Table) OldestSession(a *Application, maxSkipped int, accept func(seq uint64) bool) (oldest uint64) {
	for _, id := range a.groups {
		skipped := 0
		t.groups[id].sessions.Ascend(func(seq uint64) bool {
			if !accept(seq) {
				skipped++
				return skipped < maxSkipped
			}
			if oldest == 0 || seq < oldest {
				oldest = seq
			}
			return false
		})
	}
	return oldest
}
