package fsm

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// workPerRemoval is the processor time for removing one session. BenchmarkRevokeSessions measures 5 µs in a small
	// state; the rest allows for a large one, and for the audit line.
	workPerRemoval = 10 * time.Microsecond
	// ordinaryWork needs no estimate. It suffices for the logout of a browser that has visited two sites.
	ordinaryWork = 3 * workPerRemoval
	// workPerCounter is an estimate for visiting one counter of the login throttle.
	workPerCounter = 40 * time.Nanosecond
	// workPerBlobPart is an estimate for merging blobPartBytes of attributes or preferences, storing them, and sending
	// them to the submitting node.
	workPerBlobPart = 10 * time.Microsecond
	blobPartBytes   = 2 << 10
)

// ExtraWork estimates the processor time that applying a command would take now, beyond what its size suggests. It
// returns 0 if that is little. It counts removed sessions, scans of the login throttle, and copies of attributes or
// preferences beyond the default limit. It omits Redis transactions, and the evictions of commands other than logins
// and delegations. The command may be invalid.
func (m *Machine) ExtraWork(c *fsmpb.Command) time.Duration {
	if c.GetTransact() != nil {
		return 0
	}
	message := c.KindMessage()
	work := withReadLock(m, func(s *state) time.Duration {
		node := m.self()
		removalWork := time.Duration(s.estimateRemovals(message, node)) * workPerRemoval
		return removalWork + s.throttleScanWork(message) + s.copyWork(message, node)
	})
	if work <= ordinaryWork {
		return 0
	}
	return work
}

func (s *state) throttleScanWork(message any) time.Duration {
	if !resetsAttempts(message) {
		return 0
	}
	return s.counterScanWork()
}

func (s *state) counterScanWork() time.Duration {
	return time.Duration(s.throttle.CounterCount()) * workPerCounter
}

// countThrottleScan precedes each reset of the login throttle's counters.
func (s *state) countThrottleScan() { s.effects.work += keyspace.WorkOf(s.counterScanWork()) }

func resetsAttempts(message any) bool {
	switch c := message.(type) {
	case *fsmpb.ResetAttempts, *fsmpb.SetPasswordByLink:
		return true
	case *fsmpb.PutUser:
		return c != nil && c.ResetAttempts != nil
	}
	return false
}

// copyWork returns the work for the stored attributes and preferences that a command rewrites or returns.
func (s *state) copyWork(message any, node string) time.Duration {
	slot, _ := s.findPresentedKey(keyOfCopiedSession(message), node)
	if slot == 0 {
		return 0
	}
	record := s.sessions.at(slot)
	work := blobCopyWork(s.arena.Get(record.attributes))
	if _, ok := message.(*fsmpb.PatchPreferences); ok {
		work += blobCopyWork(s.arena.Get(s.users.at(record.user).preferences))
	}
	return work
}

// keyOfCopiedSession returns nil if a command copies no stored attributes.
func keyOfCopiedSession(message any) (hash []byte) {
	switch c := message.(type) {
	case *fsmpb.RevokeSession, *fsmpb.DelegateSession:
		return nil
	case *fsmpb.CreateSession:
		return c.GetReplaces()
	case interface{ GetKeyHash() []byte }:
		return c.GetKeyHash()
	}
	return nil
}

func blobCopyWork(blob []byte) time.Duration {
	parts := max(0, len(blob)-contract.DefaultAttributesBytes) / blobPartBytes
	return time.Duration(parts) * workPerBlobPart
}
