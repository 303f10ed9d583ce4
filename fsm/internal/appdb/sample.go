package appdb

import "github.com/hydrastore/hydrastore/internal/keyspace"

// SampleCursor is a position among the plain keys, or among the sessions, of one database.
type SampleCursor struct {
	DB       int
	position uint64 // as in SCAN
}

// SampleCursors returns the start of the plain keys and of the sessions of each database.
func SampleCursors() (all []SampleCursor) {
	for db := range keyspace.Databases {
		all = append(all, SampleCursor{db, firstSessionCursor}, SampleCursor{db, 0})
	}
	return all
}

// SampleKeys returns a page of key names, and advances the cursor if there are more of its kind.
func (t *Table) SampleKeys(a *Application, c *SampleCursor) (names []string, more bool) {
	sc := keyScan{database: database{t.newView(a), c.DB}, left: keysPerPage}
	if c.position < firstSessionCursor {
		c.position = sc.scanPlainKeys(c.position)
		more = c.position < firstSessionCursor
	} else {
		c.position = sc.scanSessions(c.position - firstSessionCursor)
		more = c.position != 0
	}
	for _, key := range sc.candidates {
		names = append(names, key.name)
	}
	return names, more
}
