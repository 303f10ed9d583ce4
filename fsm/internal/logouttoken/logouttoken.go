// Package logouttoken is the table of the logout tokens that identity providers have sent, which prevents their replay.
package logouttoken

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Table holds the hash of each used token until the token expires.
type Table struct {
	env  *table.Env
	used *ttlmap.Map[struct{}]
}

// New returns an empty table.
func New(env *table.Env) *Table {
	t := &Table{env: env}
	t.Clear()
	return t
}

// Check rejects a token that has expired, is valid for too long, or has been used.
func (t *Table) Check(hash contract.ProviderIdentityHash, expiryMS int64) *session.Error {
	now := t.env.ClockMS
	switch {
	case expiryMS <= now:
		return session.Invalid("token", "has expired")
	case expiryMS > now+contract.MaxLogoutTokenLifetime.Milliseconds():
		return session.Invalid("token", "is valid for longer than %v", contract.MaxLogoutTokenLifetime)
	}
	return t.CheckUnused(hash)
}

// CheckUnused returns CodeExists for a token that has been used.
func (t *Table) CheckUnused(hash contract.ProviderIdentityHash) *session.Error {
	if t.used.Get(table.PadKey(hash), t.env.ClockMS) != nil {
		return &session.Error{Code: session.CodeExists, Field: "token", Message: "this logout token has been used"}
	}
	return nil
}

// Use records a token that Check has accepted. A full table evicts the token that expires first. Its replay could only
// repeat a logout, whereas a rejection would let one user's logouts block all others.
func (t *Table) Use(hash contract.ProviderIdentityHash, expiryMS int64) {
	t.used.Put(ttlmap.Entry[struct{}]{Key: table.PadKey(hash), ExpiryMS: expiryMS}, contract.MaxLogoutTokens)
}

// Expire implements table.Expirer.
func (t *Table) Expire() { t.used.Expire(t.env.ClockMS) }

// Clear implements table.Clearer.
func (t *Table) Clear() { t.used = table.NewMap[struct{}](t.env, ttlmap.ByExpiry) }

// Relocations implements table.Relocator.
func (t *Table) Relocations() []mem.Relocation { return []mem.Relocation{t.used.Relocation()} }

// Freeze implements table.Table.
func (t *Table) Freeze(*fsmpb.SnapshotHeader) []table.Section {
	return []table.Section{table.FreezeSet(block.LogoutTokens, t.used)}
}

// Restore implements table.Table.
func (t *Table) Restore(*fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	bounds := table.Bounds{MaxLen: contract.MaxLogoutTokens, MaxTTL: contract.MaxLogoutTokenLifetime}
	restore := func(m *fsmpb.ExpiringRecord) *session.Error {
		return table.RestoreRecord(t.env, t.used, bounds, m, struct{}{})
	}
	return table.Decoders{block.LogoutTokens: table.NewDecoder(restore)}, nil
}
