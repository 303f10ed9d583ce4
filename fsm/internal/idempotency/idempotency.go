// Package idempotency is the table that records which session a login with an idempotency key has created, so that a
// repeated request creates no second one.
package idempotency

import (
	"cmp"
	"crypto/sha256"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Request identifies a login.
type Request struct {
	Scope [sha256.Size]byte // the hash of the idempotency key and its sender
	Body  [sha256.Size]byte // the hash of the request's content
}

// ParseRequest validates the hashes of a command.
func ParseRequest(m *fsmpb.Idempotency) (*Request, *session.Error) {
	err := cmp.Or(check.Len("scope_hash", m.ScopeHash, sha256.Size), check.Len("body_hash", m.BodyHash, sha256.Size))
	if err != nil {
		return nil, check.Within("idempotency", err)
	}
	return &Request{Scope: [sha256.Size]byte(m.ScopeHash), Body: [sha256.Size]byte(m.BodyHash)}, nil
}

// Record is the outcome of the first request in a scope.
type Record struct {
	Body [sha256.Size]byte
	Seq  uint64 // of the session that it created
}

// Table holds each record for contract.IdempotencyLifetime. At the budget's capacity for
// contract.MaxIdempotencyRecords, it evicts the oldest.
type Table struct {
	env     *table.Env
	budget  *budget.Table
	records *ttlmap.Map[Record] // by scope
}

// New returns an empty table.
func New(env *table.Env, b *budget.Table) *Table {
	return &Table{env: env, budget: b, records: table.NewMap[Record](env, ttlmap.ByInsertion)}
}

// Len returns the number of records, including expired ones.
func (t *Table) Len() int { return t.records.Len() }

// Get returns the unexpired record in the request's scope.
func (t *Table) Get(r *Request) (Record, bool) {
	e := t.records.Get(r.Scope, t.env.ClockMS)
	if e == nil {
		return Record{}, false
	}
	return e.Value, true
}

// Put records the sequence number of the session that a request has created. An existing record keeps its age.
func (t *Table) Put(r *Request, seq uint64) {
	if _, found := t.Get(r); found {
		t.records.GetForUpdate(r.Scope).Value.Seq = seq
		return
	}
	expiryMS := t.env.ClockMS + contract.IdempotencyLifetime.Milliseconds()
	e := ttlmap.Entry[Record]{Key: r.Scope, Value: Record{Body: r.Body, Seq: seq}, ExpiryMS: expiryMS}
	t.records.Put(e, t.budget.Capacity(contract.MaxIdempotencyRecords))
}

// Expire implements table.Expirer.
func (t *Table) Expire() { t.records.Expire(t.env.ClockMS) }

// Relocations implements table.Relocator.
func (t *Table) Relocations() []mem.Relocation { return []mem.Relocation{t.records.Relocation()} }

// Freeze implements table.Table.
func (t *Table) Freeze(*fsmpb.SnapshotHeader) []table.Section {
	encode := func(e *ttlmap.Entry[Record]) *fsmpb.ExpiringRecord {
		return &fsmpb.ExpiringRecord{Key: e.Key[:], ExpiryMs: e.ExpiryMS, Number: e.Value.Seq, Digest: e.Value.Body[:]}
	}
	return []table.Section{table.NewSection(block.Idempotency, t.records.Freeze(), encode)}
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	bounds := table.Bounds{MaxLen: contract.MaxIdempotencyRecords, MaxTTL: contract.IdempotencyLifetime}
	restore := func(m *fsmpb.ExpiringRecord) *session.Error {
		err := cmp.Or(check.Len("digest", m.Digest, sha256.Size), check.Range("number", m.Number, 0, h.LastSeq))
		if err != nil {
			return err
		}
		return table.RestoreRecord(t.env, t.records, bounds, m, Record{Body: [sha256.Size]byte(m.Digest), Seq: m.Number})
	}
	return table.Decoders{block.Idempotency: table.NewDecoder(restore)}, nil
}
