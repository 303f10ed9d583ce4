package appdb

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Script records the Redis commands of scripts that run outside the state machine. The state may change between two
// commands, so the replies are tentative until DryRun or Transact has reproduced them. Each transaction sees the writes
// of the earlier ones. Run and EarliestTime need the state's read lock, which Run releases while the command computes.
// A Script is not safe for concurrent use.
type Script struct {
	o       *overlay
	replies hash.Hash
}

// NewScript returns a Script whose clock is frozen at nowMS, or at the replicated clock if that is later. a may be nil,
// and Run must then not be called.
func (t *Table) NewScript(a *Application, nowMS int64, maxValueBytes uint32) *Script {
	o := t.newOverlay(a, max(nowMS, t.env.ClockMS), maxValueBytes)
	o.maxWork = MaxScriptWork
	return &Script{o: o}
}

// Application returns the application that NewScript was given.
func (s *Script) Application() *Application { return s.o.app }

// Begin starts recording into a transaction that has no operations yet. interrupt is as in fsm.SpeculativeTx.
func (s *Script) Begin(tx *fsmpb.Transaction, interrupt func(error)) {
	s.o.setOnInterrupt(interrupt)
	tx.NowMs = s.o.now
	s.o.txState = txState{tx: tx}
	s.replies = sha256.New()
}

// Run executes an operation, which the caller then passes to Record. After an error the Script must be discarded.
func (s *Script) Run(op *fsmpb.Operation, lock ReadLock) (keyspace.Reply, error) {
	s.o.useLock(lock)
	reply := s.o.execute(op)
	return reply, s.o.err
}

// RunUnrecorded is Run for the GET of a plain key that is not passed to Record. Its reply shares the memory of the
// state, so it does not count towards the bytes of the transaction. Its work does.
func (s *Script) RunUnrecorded(op *fsmpb.Operation, lock ReadLock) (keyspace.Reply, error) {
	bytesBefore := s.o.memoryBytes
	reply, err := s.Run(op, lock)
	s.o.memoryBytes = bytesBefore
	return reply, err
}

// Record appends an operation to the transaction, and its reply to the digest.
func (s *Script) Record(op *fsmpb.Operation, reply keyspace.Reply) {
	s.o.tx.Operations = append(s.o.tx.Operations, op)
	hashReplies(s.replies, nil, reply)
}

// End finishes the transaction and stores the digest of its replies in it. It returns the bytes that it has processed,
// and the work of its commands.
func (s *Script) End() (bytes int, work keyspace.Work) {
	s.o.tx.Digest = s.replies.Sum(nil)
	return s.o.memoryBytes, s.o.work
}

// Close ends the Script's claim to the memory of its keys.
func (s *Script) Close() { s.o.releaseHold() }

func digestReplies(replies []keyspace.Reply) []byte {
	h := sha256.New()
	hashReplies(h, nil, replies...)
	return h.Sum(nil)
}

// hashReplies returns its scratch buffer for reuse.
func hashReplies(h hash.Hash, buffer []byte, replies ...keyspace.Reply) []byte {
	for _, r := range replies {
		buffer = buffer[:0]
		for _, n := range [...]uint64{uint64(r.Kind), uint64(r.Int), uint64(len(r.Str)), uint64(len(r.Elems))} {
			buffer = binary.LittleEndian.AppendUint64(buffer, n)
		}
		buffer = append(buffer, r.Str...)
		h.Write(buffer)
		buffer = hashReplies(h, buffer, r.Elems...)
	}
	return buffer
}
