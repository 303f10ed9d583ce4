package appdb

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// A SCAN cursor below firstSessionCursor is the first four bytes of a plain key's hash. From there on it is an offset
// plus the sequence number of a session.
const firstSessionCursor = 1 << 32

// keyScan collects one page.
type keyScan struct {
	database
	pattern string
	only    keyspace.Type // TypeNone = all types
	left    int           // keys to examine
	page    []string
}

// Scan implements keyspace.Tx.
func (d database) Scan(cursor uint64, count int, pattern string, t keyspace.Type) ([]string, uint64, error) {
	d.markScanned()
	sc := keyScan{database: d, pattern: pattern, only: t, left: min(count, maxWorkBytes/keyspace.ElementCost)}
	if cursor < firstSessionCursor {
		cursor = sc.scanPlainKeys(cursor)
	}
	if cursor >= firstSessionCursor {
		cursor = sc.scanSessions(cursor - firstSessionCursor)
	}
	for _, k := range d.keys {
		if cursor == 0 && k.db == d.db && !k.isStored() {
			sc.visit(k.decodedKey, keyspace.TypeNone)
		}
	}
	return sc.page, cursor, d.Charge(len(d.keys))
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
		if !sc.isExpired(it) {
			sc.visit(decodedKey{keyID: keyID{sc.db, it.Hash}, name: it.Name}, it.Value.Type())
		}
	}
	return firstSessionCursor
}

func (sc *keyScan) scanSessions(fromSeq uint64) (next uint64) {
	count := max(sc.left, 0)
	for i, seq := range sc.sessionSeqsFrom(fromSeq, count+1, sc.matchesSessions) {
		if i == count {
			return firstSessionCursor + seq
		}
		if s := sc.t.sessions.BySeq(seq); sc.t.sessions.IsActive(s.Ref) {
			sc.visit(sc.t.keyOf(s), blobValueType(s.Value.FirstByte()))
		}
	}
	return 0
}

// sessionSeqsFrom returns the n lowest sequence numbers, from a given one on, of sessions whose prefix is accepted.
func (d database) sessionSeqsFrom(from uint64, n int, accept func(prefix string) bool) (seqs []uint64) {
	for _, id := range d.app.groups {
		g := d.t.groups[id]
		if g.DB != d.db || g.sessions.Len() == 0 || !accept(g.Prefix) {
			continue
		}
		end := len(seqs) + n
		g.sessions.AscendGreaterOrEqual(from, func(seq uint64) bool {
			seqs = append(seqs, seq)
			return len(seqs) < end
		})
		slices.Sort(seqs)
		seqs = seqs[:min(n, len(seqs))]
	}
	return seqs
}

// visit adds a key to the page if it matches. t is its type in the state.
func (sc *keyScan) visit(key decodedKey, t keyspace.Type) {
	if k := sc.accessedKey(key.keyID); k != nil && k.Value != nil {
		key, t = k.decodedKey, k.Value.Type()
	} else if k != nil || sc.flushed[sc.db] {
		t = keyspace.TypeNone
	}
	if sc.Charge(keyspace.ElementCost+keyspace.MatchCost(sc.pattern, key.name)) != nil {
		return
	}
	isOtherType := sc.only != keyspace.TypeNone && sc.only != t
	if t == keyspace.TypeNone || isOtherType || !sc.matches(key) {
		return
	}
	if sc.Charge(len(key.name)) == nil {
		sc.page = append(sc.page, key.encode())
	}
}

func (sc *keyScan) matches(key decodedKey) bool {
	if key.isSession {
		return sc.matchesSessions(key.name)
	}
	return keyspace.Match(sc.pattern, key.name)
}

// matchesSessions reports whether the SCAN pattern matches every key name that starts with prefix. Only the prefix of a
// session's key is stored in clear, so it sets hiddenPattern if the result would depend on the rest of the name.
func (sc *keyScan) matchesSessions(prefix string) bool {
	if sc.Charge(keyspace.MatchCost(sc.pattern, prefix)) != nil {
		return false
	}
	if strings.HasSuffix(sc.pattern, "*") && keyspace.Match(sc.pattern, prefix) {
		return true
	}
	// Session ids contain no colon, which most patterns for other keys do.
	if rest, ok := strings.CutPrefix(sc.pattern, prefix); ok || strings.HasPrefix(rest, "*") {
		sc.hiddenPattern = sc.hiddenPattern || !strings.Contains(rest, ":")
	}
	return false
}
