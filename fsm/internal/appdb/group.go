package appdb

import "github.com/google/btree"

// Location is a database of an application.
type Location struct {
	Application string
	DB          int
}

// group holds the sessions with one Location. Snapshots read that concurrently with apply, so it is immutable.
type group struct {
	Location
	id       GroupID
	app      *Application
	sessions *btree.BTreeG[uint64] // their sequence numbers
	expiring int                   // those with a TTL
}

// GroupID identifies the group of sessions with one Location. It differs between replicas.
type GroupID uint32

// Groups is the list of all groups at one time. Later changes of the Table do not affect it.
type Groups []*group

// Location returns the location of a group's sessions.
func (g Groups) Location(id GroupID) Location { return g[id].Location }

// Groups returns the current groups, in constant time.
func (t *Table) Groups() Groups { return t.groups }

// ApplicationOf returns the application of a group's sessions.
func (t *Table) ApplicationOf(id GroupID) *Application { return t.groups[id].app }

// EnsureGroup returns the group for a session that is about to be indexed, and creates it if needed.
func (t *Table) EnsureGroup(at Location) GroupID {
	a := t.applications[at.Application]
	if a.groups[at.DB] == nil {
		a.groups[at.DB] = &group{
			Location: Location{Application: a.settings.Name, DB: at.DB},
			id:       GroupID(len(t.groups)), app: a, sessions: btree.NewOrderedG[uint64](treeDegree),
		}
		t.groups = append(t.groups, a.groups[at.DB])
	}
	return a.groups[at.DB].id
}

// OldestSession returns the sequence number of the application's oldest session that accept admits, or 0. It gives up
// on a database after maxSkipped sessions.
func (a *Application) OldestSession(maxSkipped int, accept func(seq uint64) bool) (oldest uint64) {
	for _, g := range a.groups {
		if g == nil {
			continue
		}
		skipped := 0
		g.sessions.Ascend(func(seq uint64) bool {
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
