package table

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

// NewMap returns an empty expiring map that snapshots of env's state can freeze.
func NewMap[V any](env *Env, order ttlmap.EvictionOrder) *ttlmap.Map[V] {
	return ttlmap.New[V](order, env.Hasher, &env.SnapshotGen)
}

// PadKey returns the map key for a hash of 16 bytes.
func PadKey(hash [16]byte) (key ttlmap.Key) {
	copy(key[:], hash[:])
	return key
}

// FreezeSet returns the section for a map without values. Its records are ExpiringRecords.
func FreezeSet(kind block.RecordKind, set *ttlmap.Map[struct{}]) Section {
	return NewSection(kind, set.Freeze(), func(e *ttlmap.Entry[struct{}]) *fsmpb.ExpiringRecord {
		return &fsmpb.ExpiringRecord{Key: e.Key[:], ExpiryMs: e.ExpiryMS}
	})
}

// Bounds are the limits that an expiring map observes, and that its restored records must therefore observe.
type Bounds struct {
	MaxLen int
	MaxTTL time.Duration
}

// RestoreRecord validates the key and expiry of m, and inserts it into an expiring map with the given value.
func RestoreRecord[V any](env *Env, to *ttlmap.Map[V], b Bounds, m *fsmpb.ExpiringRecord, value V) *session.Error {
	if err := check.Len("key", m.Key, len(ttlmap.Key{})); err != nil {
		return err
	}
	if err := check.Range("expiry_ms", m.ExpiryMs, 0, env.ClockMS+b.MaxTTL.Milliseconds()); err != nil {
		return err
	}
	e := ttlmap.Entry[V]{Key: ttlmap.Key(m.Key), ExpiryMS: m.ExpiryMs, Value: value}
	if to.Has(e.Key) {
		return session.Invalid("key", "occurs twice")
	}
	if to.Len() >= b.MaxLen {
		return session.Invalid("key", "exceeds the table's limit of %d records", b.MaxLen)
	}
	to.Put(e, b.MaxLen)
	return nil
}
