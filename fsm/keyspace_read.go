package fsm

import (
	"crypto/sha256"
	"hash"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// LocalRunOptions specifies the application and the time for commands that a node runs on its copy of the state.
type LocalRunOptions struct {
	Key           session.KeyHash // of the application
	NowMS         int64           // the log's time
	MaxValueBytes uint32          // as in fsmpb.Transact
}

// DryRunResult is the result of a transaction that was run without changing the state.
type DryRunResult struct {
	TxOutcome
	// NeedsLog means that the transaction does more than touch sessions, so this result is invalid and the transaction
	// must go through the log.
	NeedsLog bool
	Touches  []SessionTouch
	// Rewrite is set if the transaction needs the log only for this change. See DeferRewrite.
	Rewrite *SessionRewrite
	Work    int // bytes; see MaxPipelineWork
}

// SessionRewrite is an unconditional command that replaces the string of a session key, or one field of its hash, by
// text of the same length. The session keeps its owner and TTL.
type SessionRewrite struct {
	Field    string // of a hash
	Old, New string
	touch    SessionTouch
}

// DeferRewrite turns the Rewrite into a touch, so that the transaction no longer needs the log. changes must turn its
// old text into the new one. It does nothing if they are empty or exceed the bounds of a TimestampUpdate.
func (d *DryRunResult) DeferRewrite(changes []*fsmpb.TimestampChange) {
	digest, touch := sha256.Sum256([]byte(d.Rewrite.New)), d.Rewrite.touch
	touch.Timestamps = &fsmpb.TimestampUpdate{Field: []byte(d.Rewrite.Field), Digest: digest[:], Changes: changes}
	if validTimestampUpdate(touch.Timestamps) {
		d.NeedsLog, d.Touches = false, []SessionTouch{touch}
	}
}

// SessionTouch is a use of a session that changes nothing but its deadline and the timestamps in its value.
type SessionTouch struct {
	Timers     SessionRecord // ID, Seq, LastUseMS, LastActivityMS, IdleMS, InactivityMS and WindowMS
	AtMS       int64
	Timestamps *fsmpb.TimestampUpdate // nil = the value is unchanged
	usedMS     int64                  // AtMS, or the recorded use if the command does not renew the TTL
	key        session.KeyHash
	ttlMS      int64
}

// Proto returns the touch for a TouchBatch.
func (t SessionTouch) Proto() *fsmpb.Touch {
	id, key := t.Timers.ID, t.key
	return &fsmpb.Touch{Id: id[:], UsedMs: t.usedMS, TtlMs: t.ttlMS, KeyHash: key[:], Timestamps: t.Timestamps}
}

// applicationByKey returns the application that a key belongs to, or nil. The caller holds the lock.
func (m *Machine) applicationByKey(key session.KeyHash) *application {
	if slot, _ := m.state.findValidKey(key, m.self()); slot != 0 {
		return m.state.applicationOfKey(m.state.sessions.recs.At(slot))
	}
	return nil
}

// DryRun runs a transaction on the current state and discards its writes.
func (m *Machine) DryRun(access LocalRunOptions, tx *fsmpb.Transaction) (out DryRunResult) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	a := m.applicationByKey(access.Key)
	if a == nil {
		out.Err = session.ErrUnauthenticated()
		return out
	}
	o := m.state.newOverlay(a, max(access.NowMS, m.state.ClockMS), access.MaxValueBytes)
	out.TxOutcome = o.run(tx)
	if out.Work = o.work; out.Err != nil {
		return out
	}
	out.NeedsLog = o.needsLog || out.Conflict || len(o.events) > 0
	for _, c := range o.cells {
		switch {
		case c.suppressed || c.readUpdatesTombstone() || c.endsRequest && c.tombstone != nil ||
			c.dirty && !o.writeKeepsOwnerAndTTL(c):
			out.NeedsLog = true
		case c.dirty && !c.hasStoredValue():
			if !out.NeedsLog {
				out.Rewrite = o.newSessionRewrite(c)
			}
			out.NeedsLog = true
		case c.renewsSession():
			out.Touches = append(out.Touches, o.newSessionTouch(c))
		}
	}
	return out
}

// IsLogout reports whether the only values that tx, a transaction of c, would store replace users' sessions with
// anonymous ones that are no larger. Libraries such as Passport save such a value before they delete the key.
func (m *Machine) IsLogout(c *fsmpb.Transact, tx *fsmpb.Transaction) (logout bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	var key session.KeyHash
	copy(key[:], c.GetCaller().GetKeyHash())
	a := m.applicationByKey(key)
	if a == nil {
		return false
	}
	o := m.state.newOverlay(a, m.state.ClockMS, c.MaxValueBytes)
	if o.run(tx).Err != nil {
		return false
	}
	for _, k := range o.cells {
		if !k.dirty || k.Value == nil {
			continue
		}
		if k.session == nil || k.session.owner == "" || k.owner != "" || k.Value.Size() > k.session.value.Size() {
			return false
		}
		logout = true
	}
	return logout
}

// writeKeepsOwnerAndTTL reports whether a write leaves the owner and TTL of a session as they are. TTLs of a minute or
// more are equal if they differ by less than a second, because libraries derive them from their own clocks.
func (o *txOverlay) writeKeepsOwnerAndTTL(c *txKeyEntry) bool {
	old := c.session
	if !c.keepsExistingSession() || c.continues != old || (c.ExpireAt == 0) != (old.ttl == 0) || o.isWatched(c) {
		return false
	}
	d := c.ExpireAt - o.now - old.ttl
	return !c.renewed || old.ttl == 0 || d == 0 || old.ttl >= 60_000 && max(d, -d) < 1000
}

// hasStoredValue reports whether a session key has the value that it had before the transaction.
func (c *txKeyEntry) hasStoredValue() bool {
	old := c.session
	if s, ok := c.Value.(keyspace.String); ok {
		return old.value == keyspace.Value(s)
	}
	return c.Value.Size() == old.value.Size() && slices.Equal(encodeValue(c.Value), encodeValue(old.value))
}

// renewsSession reports whether the transaction restarts the timer of a session key.
func (c *txKeyEntry) renewsSession() bool {
	return c.readExtendsSessionExpiry() || c.dirty && (c.ExpireAt == 0 || c.renewed)
}

// maxRewriteBytes bounds the value of a SessionRewrite, so that a TouchBatch processes no more than a transaction.
const maxRewriteBytes = maxWorkBytes / MaxBatchTouches

// newSessionRewrite returns nil unless the whole transaction is a SessionRewrite of c.
func (o *txOverlay) newSessionRewrite(c *txKeyEntry) *SessionRewrite {
	if len(o.tx.Operations) != 1 || len(o.tx.Watches) > 0 || len(o.cells) != 1 || o.op.InScript || o.command == nil ||
		o.command.Unconditional == nil || !o.command.Unconditional(o.args) ||
		c.Value.Type() != c.session.value.Type() || c.Value.Size() > maxRewriteBytes {
		return nil
	}
	var field string
	if c.Value.Type() == keyspace.TypeHash {
		if len(o.args) != 3 { // key, field and value
			return nil
		}
		field = o.args[1]
	}
	before, after := stringOrField(c.session.value, field), stringOrField(c.Value, field)
	if len(before) != len(after) {
		return nil
	}
	return &SessionRewrite{Field: field, Old: before, New: after, touch: o.newSessionTouch(c)}
}

func (o *txOverlay) newSessionTouch(c *txKeyEntry) SessionTouch {
	s, r := o.s, o.s.sessions.recs.At(c.session.slot)
	at, used := o.now, o.now
	if !c.renewsSession() {
		used = r.lastUseMS
	} else if c.ExpireAt != 0 && !c.readExtendsSessionExpiry() {
		at, used = c.ExpireAt-c.session.ttl, c.ExpireAt-c.session.ttl
	}
	return SessionTouch{AtMS: at, usedMS: used, key: r.key, ttlMS: c.session.ttl, Timers: SessionRecord{
		ID: r.id, Seq: r.seq, LastUseMS: r.lastUseMS, LastActivityMS: r.lastUseMS,
		IdleMS: s.idleTimeoutMS(r), InactivityMS: s.inactivityTimeoutMS(r), WindowMS: s.touchWindowMS(r),
	}}
}

// SpeculativeTx records the Redis commands of scripts that run outside the state machine. It locks the state for one
// command at a time, so the replies are tentative until DryRun or Apply has reproduced them. Each transaction sees the
// writes of the draft's earlier ones. A SpeculativeTx is not safe for concurrent use.
type SpeculativeTx struct {
	m       *Machine
	key     session.KeyHash
	o       *txOverlay
	replies hash.Hash
}

// NewSpeculativeTx returns a SpeculativeTx for running scripts. Its clock is frozen, as it is during a script in Redis.
func (m *Machine) NewSpeculativeTx(access LocalRunOptions) *SpeculativeTx {
	return withReadLock(m, func(s *state) *SpeculativeTx {
		o := s.newOverlay(m.applicationByKey(access.Key), max(access.NowMS, s.ClockMS), access.MaxValueBytes)
		return &SpeculativeTx{m: m, key: access.Key, o: o}
	})
}

// Begin starts recording into a transaction that has no operations yet.
func (d *SpeculativeTx) Begin(tx *fsmpb.Transaction) {
	tx.NowMs, d.o.txExecutionState, d.replies = d.o.now, txExecutionState{tx: tx}, sha256.New()
}

// Run executes an operation and appends it to the transaction. After an error the draft must be discarded.
func (d *SpeculativeTx) Run(op *fsmpb.Operation) (keyspace.Reply, error) {
	reply, err := d.RunUnrecorded(op)
	d.o.tx.Operations = append(d.o.tx.Operations, op)
	hashReplies(d.replies, nil, reply)
	return reply, err
}

// RunUnrecorded is Run for a read whose reply needs no validation.
func (d *SpeculativeTx) RunUnrecorded(op *fsmpb.Operation) (keyspace.Reply, error) {
	d.m.mu.RLock()
	defer d.m.mu.RUnlock()
	switch a := d.m.applicationByKey(d.key); {
	case a == nil:
		return keyspace.Reply{}, session.ErrUnauthenticated()
	case a != d.o.app:
		return keyspace.Reply{}, session.Errorf(session.CodeUnavailable, "the node installed a snapshot; try again")
	}
	reply := d.o.execute(op)
	return reply, d.o.err
}

// End finishes recording the transaction and stores the digest of its replies in it. It returns the transaction's cost
// in bytes processed.
func (d *SpeculativeTx) End() (work int) {
	d.o.tx.Digest = d.replies.Sum(nil)
	return d.o.work
}
