package fsm

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// SpeculativeTx records the Redis commands of scripts that run outside the state machine. It locks the state only to
// load a key, so the replies are tentative until DryRun or Apply has reproduced them. Each transaction sees the
// writes of the earlier ones. A SpeculativeTx is not safe for concurrent use.
type SpeculativeTx interface {
	// Begin starts recording into a transaction that has no operations yet.
	//
	// The keys that were loaded stay in memory. If their old versions take too much, Run fails with CodeOverloaded.
	// Apply also passes that error to interrupt, so that the script stops. interrupt must not block, and may be nil.
	Begin(tx *fsmpb.Transaction, interrupt func(error))
	// Run executes an operation and appends it to the transaction. After an error, discard the SpeculativeTx.
	Run(op *fsmpb.Operation) (keyspace.Reply, error)
	// RunUnrecorded is Run for the GET of a plain key whose reply needs no validation. End does not count its bytes.
	RunUnrecorded(op *fsmpb.Operation) (keyspace.Reply, error)
	// EarliestTime returns the lowest time, in Unix microseconds, that follows those of all committed scripts.
	EarliestTime() int64
	// End finishes recording the transaction and stores the digest of its replies in it. It returns the bytes that the
	// transaction has read and allocated, and the work of its commands.
	End() (bytes int, work keyspace.Work)
	// Close must follow the last call.
	Close()
}

// speculativeTx implements SpeculativeTx, which is an interface for the reason that stateOf gives.
type speculativeTx struct {
	m      *Machine
	key    session.KeyHash
	script *appdb.Script
}

// NewSpeculativeTx returns a SpeculativeTx for running scripts. Its clock is frozen, as it is during a script in Redis.
func (m *Machine) NewSpeculativeTx(o LocalRunOptions) SpeculativeTx {
	return withReadLock(m, func(s *state) SpeculativeTx {
		script := s.applications.NewScript(applicationByKey(m, o.Key), o.NowMS, o.MaxValueBytes)
		return &speculativeTx{m: m, key: o.Key, script: script}
	})
}

// Begin implements SpeculativeTx.
func (t *speculativeTx) Begin(tx *fsmpb.Transaction, interrupt func(error)) {
	t.script.Begin(tx, interrupt)
}

// Run implements SpeculativeTx.
func (t *speculativeTx) Run(op *fsmpb.Operation) (keyspace.Reply, error) {
	reply, err := t.runWithLock(op, t.script.Run)
	t.script.Record(op, reply)
	return reply, err
}

// RunUnrecorded implements SpeculativeTx.
func (t *speculativeTx) RunUnrecorded(op *fsmpb.Operation) (keyspace.Reply, error) {
	return t.runWithLock(op, t.script.RunUnrecorded)
}

// runWithLock calls run with the state's read lock, if the application is still that of the script.
func (t *speculativeTx) runWithLock(
	op *fsmpb.Operation, run func(*fsmpb.Operation, appdb.ReadLock) (keyspace.Reply, error),
) (keyspace.Reply, error) {
	t.m.mu.RLock()
	defer t.m.mu.RUnlock()
	switch a := applicationByKey(t.m, t.key); {
	case a == nil:
		return keyspace.Reply{}, session.ErrUnauthenticated()
	case a != t.script.Application():
		return keyspace.Reply{}, session.Errorf(session.CodeUnavailable, "the node installed a snapshot; try again")
	}
	return run(op, readLock(context.Background(), t.m)) // MaxScriptWork bounds the run
}

// EarliestTime implements SpeculativeTx.
func (t *speculativeTx) EarliestTime() int64 {
	return withReadLock(t.m, func(*state) int64 { return t.script.EarliestTime() })
}

// End implements SpeculativeTx.
func (t *speculativeTx) End() (bytes int, work keyspace.Work) { return t.script.End() }

// Close implements SpeculativeTx.
func (t *speculativeTx) Close() { t.script.Close() }
