// Package throttle is the table of the login throttle: counters of password attempts, and the networks from which
// logins have succeeded. An attempt is counted before its password is verified, and refunded if that is correct.
// docs/adr/0022-login-throttling.md gives the reasons.
package throttle

import (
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

// Statistics is told of every attempt that is taken or refunded.
type Statistics interface {
	CountFailedLogin()
	UncountFailedLogin()
}

// Table holds at most contract.MaxAttemptCounters counters, and known networks up to the budget's capacity for
// contract.MaxKnownNetworks. When either is full, it evicts the least recently used.
type Table struct {
	env        *table.Env
	budget     *budget.Table
	statistics Statistics

	// A counter is a leaky bucket, stored as an entry that expires when the bucket has drained. The entry's value is the
	// counter's run: the serial number of the first attempt since it was last empty.
	counters *ttlmap.Map[uint64]
	serial   uint64 // of the last attempt that a counter has counted
	// knownNetworks has the client networks with a successful password login, alone and with the user. It also has the
	// counters of takeNewNetwork. The value of a network alone is the key.user of its last login.
	knownNetworks *ttlmap.Map[uint32]
}

// New returns an empty table.
func New(env *table.Env, b *budget.Table, statistics Statistics) *Table {
	return &Table{
		env:           env,
		budget:        b,
		statistics:    statistics,
		counters:      table.NewMap[uint64](env, ttlmap.ByInsertion),
		knownNetworks: table.NewMap[uint32](env, ttlmap.ByInsertion),
	}
}

// CounterCount returns the number of counters, including drained ones that await removal.
func (t *Table) CounterCount() int { return t.counters.Len() }

// KnownNetworkCount returns the number of known networks, of pairs of network and user, and of the counters for them.
func (t *Table) KnownNetworkCount() int { return t.knownNetworks.Len() }

// Apply implements table.Applier.
func (t *Table) Apply(c *fsmpb.Command, r *fsmpb.Result) (bool, *session.Error) {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_TakeAttempt:
		return true, t.takeAttempt(k.TakeAttempt, r)
	case *fsmpb.Command_RefundAttempt:
		return true, t.refundAttempt(k.RefundAttempt)
	}
	return false, nil
}

// Expire implements table.Expirer.
func (t *Table) Expire() {
	t.counters.Expire(t.env.ClockMS)
	t.knownNetworks.Expire(t.env.ClockMS)
}

// Relocations implements table.Relocator.
func (t *Table) Relocations() []mem.Relocation {
	return []mem.Relocation{t.counters.Relocation(), t.knownNetworks.Relocation()}
}

// Freeze implements table.Table.
func (t *Table) Freeze(h *fsmpb.SnapshotHeader) []table.Section {
	h.AttemptSerial = t.serial
	encodeCounter := func(e *ttlmap.Entry[uint64]) *fsmpb.ExpiringRecord {
		return &fsmpb.ExpiringRecord{Key: e.Key[:], ExpiryMs: e.ExpiryMS, Number: e.Value}
	}
	encodeNetwork := func(e *ttlmap.Entry[uint32]) *fsmpb.ExpiringRecord {
		return &fsmpb.ExpiringRecord{Key: e.Key[:], ExpiryMs: e.ExpiryMS, Number: uint64(e.Value)}
	}
	return []table.Section{
		table.NewSection(block.Attempts, t.counters.Freeze(), encodeCounter),
		table.NewSection(block.KnownNetworks, t.knownNetworks.Freeze(), encodeNetwork),
	}
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	if err := check.Range("attempt_serial", h.AttemptSerial, 0, check.MaxCounter); err != nil {
		return nil, err
	}
	t.serial = h.AttemptSerial
	return table.Decoders{
		block.Attempts:      table.NewDecoder(t.restoreCounter),
		block.KnownNetworks: table.NewDecoder(t.restoreKnownNetwork),
	}, nil
}

func (t *Table) restoreCounter(m *fsmpb.ExpiringRecord) *session.Error {
	if _, err := parseKey(m.Key); err != nil {
		return err
	}
	if err := check.Range("number", m.Number, 1, t.serial); err != nil {
		return err
	}
	bounds := table.Bounds{MaxLen: contract.MaxAttemptCounters, MaxTTL: contract.MaxAttemptWindow}
	return table.RestoreRecord(t.env, t.counters, bounds, m, m.Number)
}

func (t *Table) restoreKnownNetwork(m *fsmpb.ExpiringRecord) *session.Error {
	k, err := parseKey(m.Key)
	if err != nil {
		return err
	}
	if k.user&bySubnet != 0 {
		return session.Invalid("key", "identifies a subnet instead of a network")
	}
	if k.service != 0 {
		return session.Invalid("key", "names a service, although all share the known networks")
	}
	if m.Number != noUser && m.Number&^userHashMask != byUser {
		return session.Invalid("number", "identifies no user")
	}
	bounds := table.Bounds{MaxLen: contract.MaxKnownNetworks, MaxTTL: contract.KnownNetworkLifetime}
	return table.RestoreRecord(t.env, t.knownNetworks, bounds, m, uint32(m.Number))
}
