package fsm

import (
	"crypto/sha256"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// timedNames is a table of hashes that expire: tombstones, and used logout tokens. Lookups ignore expired records, so
// removal only frees memory.
type timedNames struct {
	recs   mem.Array[timedName]
	free   uint32 // each free record has the next one in number
	byName mem.Table
	ends   *btree.BTreeG[nameEnd]
	serial uint64
}

type timedName struct {
	name       session.KeyHash
	person     personHash // whose session it was
	serial     uint64     // order of the records' making; 0 = free
	number     uint64     // the sequence number of the session
	endMS      int64
	isBan      bool
	reads      uint8 // of the key by the application since the logout, less those that countSave has paired
	pairsReads bool
	superseded bool // another user has logged in under the key
}

// personHash stands for a user, who may have no record any more.
type personHash [16]byte

func hashPerson(user []byte) personHash {
	sum := sha256.Sum256(user)
	return personHash(sum[:])
}

// nameEnd orders records by their ends.
type nameEnd struct {
	ms     int64
	serial uint64
	slot   uint32
}

// nameDrops bounds how many records one entry removes that are over.
const nameDrops = 4096

func newTimedNames() timedNames {
	return timedNames{ends: btree.NewG(accountsDegree, func(a, b nameEnd) bool {
		return a.ms < b.ms || a.ms == b.ms && a.serial < b.serial
	})}
}

// find returns the record of a name whose time is not over, 0 when there is none.
func (t *timedNames) find(s *state, name session.KeyHash) uint32 {
	if t.byName.Len == 0 {
		return 0
	}
	slot := t.recorded(s, name)
	if slot == 0 || t.recs.At(slot).endMS <= s.clock {
		return 0
	}
	return slot
}

func (t *timedNames) recorded(s *state, name session.KeyHash) uint32 {
	return t.byName.Find(s.hasher.Random(name[:]), func(slot uint32) bool { return t.recs.At(slot).name.Equal(name) })
}

// put stores a record in the place of the name's present one, if there is any.
func (t *timedNames) put(s *state, rec timedName) {
	if old := t.recorded(s, rec.name); old != 0 {
		t.drop(s, old)
	}
	slot := t.free
	if slot != 0 {
		t.free = uint32(t.recs.At(slot).number)
	} else {
		slot = t.recs.Grow(s.shared)
	}
	t.serial++
	rec.serial = t.serial
	*t.recs.Mut(slot, s.shared) = rec
	t.byName.Insert(s.hasher.Random(rec.name[:]), slot)
	t.ends.ReplaceOrInsert(nameEnd{rec.endMS, rec.serial, slot})
}

func (t *timedNames) drop(s *state, slot uint32) {
	rec := *t.recs.At(slot)
	t.ends.Delete(nameEnd{ms: rec.endMS, serial: rec.serial})
	t.byName.Remove(s.hasher.Random(rec.name[:]), slot)
	*t.recs.Mut(slot, s.shared) = timedName{number: uint64(t.free)}
	t.free = slot
}

// dropFirst removes the record whose time is over first.
func (t *timedNames) dropFirst(s *state) {
	if first, ok := t.ends.Min(); ok {
		t.drop(s, first.slot)
	}
}

// forget removes records that are over.
func (t *timedNames) forget(s *state) {
	for range nameDrops {
		if first, ok := t.ends.Min(); !ok || first.ms > s.clock {
			return
		}
		t.dropFirst(s)
	}
}
