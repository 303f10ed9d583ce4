package appdb

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// defragPass is the progress of a pass that relocates all plain keys. The zero value is no pass.
type defragPass struct {
	applications []string        // the names of those that are left; the first is the current one
	db           int             // of that application
	hash         session.KeyHash // the keys before it are done
	end          int             // for keyspace.Relocate of the key with that hash
}

// BeginDefrag starts a pass that moves the plain keys to new memory; see keyspace.Relocate.
func (t *Table) BeginDefrag() {
	t.defrag = defragPass{applications: slices.Collect(maps.Keys(t.applications)), end: math.MaxInt}
}

// Relocations implements table.Relocator, for all but the plain keys.
func (t *Table) Relocations() []mem.Relocation {
	all := slices.Concat(t.tombstones.Relocations(), t.bans.Relocations())
	for a := range t.All() {
		all = append(all, mem.TreeRelocation(a.anonymous.probationary), mem.TreeRelocation(a.anonymous.reused))
	}
	for _, g := range t.groups {
		all = append(all, mem.TreeRelocation(g.sessions))
	}
	return all
}

// IsDefragRunning reports whether a pass has begun and not ended.
func (t *Table) IsDefragRunning() bool { return len(t.defrag.applications) > 0 }

// Defrag continues the pass until it has done the given work, which it may exceed by about a millisecond, and returns
// the work done. It changes nothing that is replicated. No snapshot may be running, because it would retain every key.
func (t *Table) Defrag(limit keyspace.Work) (work keyspace.Work) {
	for t.IsDefragRunning() && work < limit {
		p := &t.defrag
		a := t.applications[p.applications[0]]
		if a == nil || p.db == databaseCount {
			*p = defragPass{applications: p.applications[1:], end: math.MaxInt}
			continue
		}
		work += t.relocateNextKey(a)
	}
	return work
}

// relocateNextKey relocates a part of the next key of the current database, or advances to the next database.
func (t *Table) relocateNextKey(a *Application) keyspace.Work {
	p := &t.defrag
	db := &a.databases[p.db]
	if p.hash == (session.KeyHash{}) {
		db.BeginRelocation()
	}
	it := db.FirstFrom(p.hash)
	if it == nil {
		*p = defragPass{applications: p.applications, db: p.db + 1, end: math.MaxInt}
		return stepCost
	}
	if it.Hash != p.hash {
		p.hash, p.end = it.Hash, math.MaxInt
	}
	value, end, work := keyspace.Relocate(it.Value, p.end)
	relocated := *it
	relocated.Name, relocated.Value = strings.Clone(it.Name), value
	db.Put(&relocated)
	t.holds.countWrite(a, keyID{p.db, it.Hash}, keyChange{editedBytes: builtBytesPerWork * int64(work)})
	p.end = end
	if end == 0 {
		p.advancePastKey()
	}
	return work + plainCommitCost + keyspace.CopyCost(len(it.Name))
}

// advancePastKey increments the hash. After the greatest one it would wrap, but no name is known to have that.
func (p *defragPass) advancePastKey() {
	p.end = math.MaxInt
	for i := range slices.Backward(p.hash[:]) {
		p.hash[i]++
		if p.hash[i] != 0 {
			return
		}
	}
}
