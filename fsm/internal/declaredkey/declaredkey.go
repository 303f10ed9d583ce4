// Package declaredkey is the table of the session IDs of all keys that a configuration has declared or revoked. It
// keeps nodes from adding a key twice, also after the key was revoked.
package declaredkey

import (
	"bytes"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/session"
)

// maxIDs bounds the table to 256 KiB: a monthly rotation of 100 keys for 13 years.
const maxIDs = 1 << 14

// Table is a set of session IDs. The zero Table is empty.
type Table struct {
	ids []session.ID // ascending
}

func (t *Table) find(id session.ID) (at int, found bool) {
	return slices.BinarySearchFunc(t.ids, id, func(a, b session.ID) int { return bytes.Compare(a[:], b[:]) })
}

// Has reports whether id was added.
func (t *Table) Has(id session.ID) bool {
	_, found := t.find(id)
	return found
}

// HasRoomFor reports whether n more IDs fit.
func (t *Table) HasRoomFor(n int) bool { return len(t.ids)+n <= maxIDs }

// Add adds id, unless the table has it.
func (t *Table) Add(id session.ID) {
	if at, found := t.find(id); !found {
		t.ids = slices.Insert(t.ids, at, id)
	}
}

// Clear implements table.Clearer. The nodes then declare their keys again.
func (t *Table) Clear() { t.ids = nil }

// Freeze implements table.Table.
func (t *Table) Freeze(h *fsmpb.SnapshotHeader) []table.Section {
	for _, id := range t.ids {
		h.DeclaredKeyIds = append(h.DeclaredKeyIds, id[:]...)
	}
	return nil
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	const field = "declared_key_ids"
	if err := check.LenRange(field, h.DeclaredKeyIds, 0, maxIDs*session.IDBytes); err != nil {
		return nil, err
	}
	for encoded := range slices.Chunk(h.DeclaredKeyIds, session.IDBytes) {
		if err := check.SessionID(field, encoded); err != nil {
			return nil, err
		}
		if t.Has(session.ID(encoded)) {
			return nil, session.Invalid(field, "has an ID twice")
		}
		t.Add(session.ID(encoded))
	}
	return nil, nil
}
