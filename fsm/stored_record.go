package fsm

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Each entity has one stored record in fsmpb, one encoder, one decoder that validates it, and one insert function.
// Snapshots and imports share all four. They differ in their bounds, and in how they number and deduplicate records.

// recordBounds are the maximum values accepted in a stored record. Imports have lower limits than snapshots, so that
// imported values can keep growing without making a later snapshot invalid.
type recordBounds struct {
	counter   uint64 // of versions, serials and session numbers
	createdMS int64  // of the creation time of a session
}

// snapshotBounds keep counters and sums of times from overflowing.
var snapshotBounds = recordBounds{counter: check.MaxCounter, createdMS: 2 * MaxClockMS}

// importBounds allow creation times slightly ahead of the clock: see policy.newSessionCreationMS.
func (s *state) importBounds() recordBounds {
	return recordBounds{counter: 1 << 60, createdMS: s.ClockMS + time.Minute.Milliseconds()}
}

// storedRecordEncoder converts users and sessions to their stored records. The records alias the memory of the state,
// or of the snapshot, that the encoder reads.
type storedRecordEncoder struct {
	blob     func(mem.Ref) []byte
	user     func(slot userSlot) *userRec
	policies [contract.MaxPolicies]string // names by index
	groups   appdb.Groups
	owners   []*ownerNode
}

// newStoredRecordEncoder returns an encoder that is valid until the state changes.
func (s *state) newStoredRecordEncoder() *storedRecordEncoder {
	e := &storedRecordEncoder{
		blob: s.arena.Get, user: s.users.at, groups: s.applications.Groups(), owners: s.sessions.nodes.all,
	}
	for i, p := range s.policies.all() {
		if p != nil {
			e.policies[i] = p.Name
		}
	}
	return e
}

func (e *storedRecordEncoder) userName(slot userSlot) string {
	return string(e.blob(e.user(slot).name))
}

// checkRecordTime checks that a time in a stored record is neither negative nor after latestMS.
func checkRecordTime(field string, ms, latestMS int64) *session.Error {
	if ms > latestMS {
		return errFutureTime(field, ms, latestMS)
	}
	return check.Range(field, ms, 0, latestMS)
}

func errFutureTime(field string, ms, latestMS int64) *session.Error {
	return session.Invalid(field, "is %d ms too far in this cluster's future. "+
		"If the clock of the other cluster is ahead, try again when that time has passed", ms-latestMS)
}
