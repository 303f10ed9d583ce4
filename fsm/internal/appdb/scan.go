package appdb

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/packed"
)

// A SCAN cursor below firstSessionCursor is the first four bytes of a plain key's hash. From there on it is an offset
// plus the sequence number of a session.
const firstSessionCursor = 1 << 32

// keysPerHold is how many keys a scan examines before it matches their names, for which it needs no lock.
const keysPerHold = 256

// keyScan collects one page.
type keyScan struct {
	database
	pattern string
	only    keyspace.Type // TypeNone = all types

	left       int        // keys to examine during this hold of the lock
	candidates []namedKey // examined keys that exist and have the type
	page       []string
}

// Scan implements keyspace.Tx.
func (d database) Scan(cursor uint64, count int, pattern string, t keyspace.Type) ([]string, uint64, error) {
	d.markScanned()
	sc := keyScan{database: d, pattern: pattern, only: t}
	for d.Charge(loadCost) == nil {
		cursor = sc.examine(cursor, min(count, keysPerHold))
		d.withoutLock(sc.matchCandidates)
		count -= keysPerHold
		if cursor == 0 || count <= 0 {
			break
		}
	}
	return sc.page, cursor, d.err
}

// examine adds to the candidates, and returns the next cursor.
func (sc *keyScan) examine(cursor uint64, count int) uint64 {
	sc.left = count
	if cursor < firstSessionCursor {
		cursor = sc.scanPlainKeys(cursor)
	}
	if cursor >= firstSessionCursor {
		cursor = sc.scanSessions(cursor - firstSessionCursor)
	}
	if cursor != 0 || sc.Charge(keyspace.Work(len(sc.keys))*stepCost) != nil {
		return cursor
	}
	for _, k := range sc.keys {
		if k.db == sc.db && !k.isStored() && sc.Charge(scanCost) == nil {
			sc.visit(k.namedKey, keyspace.TypeNone)
		}
	}
	return 0
}

func (sc *keyScan) scanPlainKeys(cursor uint64) (next uint64) {
	var start [32]byte
	binary.BigEndian.PutUint32(start[:], uint32(cursor))
	for it := range sc.app.databases[sc.db].AllFrom(start) {
		position := uint64(binary.BigEndian.Uint32(it.Hash[:]))
		if (sc.left <= 0 || sc.err != nil) && position != cursor {
			return position
		}
		cursor = position
		sc.left--
		sc.charge(scanCost)
		if !sc.isExpired(it) {
			sc.visit(namedKey{keyID: keyID{sc.db, it.Hash}, name: it.Name}, it.Value.Type())
		}
	}
	return firstSessionCursor
}

func (sc *keyScan) scanSessions(fromSeq uint64) (next uint64) {
	count := max(sc.left, 0)
	for i, seq := range sc.sessionSeqsFrom(fromSeq, count+1) {
		if i == count {
			return firstSessionCursor + seq
		}
		sc.charge(sessionScanCost)
		if s := sc.t.sessions.BySeq(seq); sc.t.sessions.IsActive(s.Ref) {
			sc.charge(keyspace.CopyCost(len(s.Name)))
			sc.visit(sc.t.keyOf(s), blobValueType(s.Value.Tag()))
		}
	}
	return 0
}

// sessionSeqsFrom returns the n lowest sequence numbers of the database's sessions, from a given one on.
func (d database) sessionSeqsFrom(from uint64, n int) (seqs []uint64) {
	if d.Charge(keyspace.Work(min(n, d.app.sessions))*stepCost) != nil {
		return nil
	}
	if g := d.app.groups[d.db]; g != nil {
		g.sessions.AscendGreaterOrEqual(from, func(seq uint64) bool {
			seqs = append(seqs, seq)
			return len(seqs) < n
		})
	}
	return seqs
}

// visit adds a key to the candidates if it qualifies. t is its type in the state.
func (sc *keyScan) visit(key namedKey, t keyspace.Type) {
	if k := sc.accessedKey(key.keyID); k != nil && k.Value != nil {
		key, t = k.namedKey, k.Value.Type()
	} else if k != nil || sc.flushed[sc.db] {
		t = keyspace.TypeNone
	}
	if t != keyspace.TypeNone && (sc.only == keyspace.TypeNone || sc.only == t) {
		sc.candidates = append(sc.candidates, key)
	}
}

// matchCandidates moves the matching candidates to the page, and drops the others.
func (sc *keyScan) matchCandidates() {
	for _, key := range sc.candidates {
		if sc.err == nil && sc.matches(key.name) && sc.Reserve(keyspace.ElementBytes+len(key.name)) == nil {
			sc.charge(keyspace.CopyCost(len(key.name)))
			sc.page = append(sc.page, packed.Detach(key.name))
		}
	}
	sc.candidates = sc.candidates[:0]
}

func (sc *keyScan) matches(name string) bool {
	matches, err := keyspace.MatchMetered(sc.overlay, sc.pattern, name)
	return matches && err == nil
}
