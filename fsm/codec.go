package fsm

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// Each entity has one stored record in fsmpb, one encoder, one decoder that validates it, and one insert function.
// Snapshots and imports share all four. They differ in their bounds, and in how they number and deduplicate records.

// bounds are the maximum values in a stored record. Those of imports are lower than those of snapshots, so that a state
// can be restored however it develops after an import.
type bounds struct {
	counter   uint64 // of versions, serials and session numbers
	createdMS int64  // of the creation time of a session
}

// snapshotBounds keep counters and sums of times from overflowing.
var snapshotBounds = bounds{counter: 1 << 62, createdMS: 2 * MaxClockMS}

// importBounds allow creation times slightly ahead of the clock: see policy.creationTime.
func (s *state) importBounds() bounds {
	return bounds{counter: 1 << 60, createdMS: s.clock + time.Minute.Milliseconds()}
}

// encoder converts users and sessions to their stored records. The records alias the memory of the state, or of the
// snapshot, that the encoder reads.
type encoder struct {
	blob     func(mem.Ref) []byte
	user     func(slot uint32) *userRec
	policies [session.MaxPolicies]string // names by index
	spaces   []*space
	owners   []*ownerNode
}

// encoder returns an encoder that is valid until the state changes.
func (s *state) encoder() *encoder {
	e := &encoder{blob: s.arena.Get, user: s.users.recs.At, spaces: s.sessions.spaces, owners: s.sessions.nodes.all}
	for i, p := range s.policies.all() {
		if p != nil {
			e.policies[i] = p.Name
		}
	}
	return e
}

func (e *encoder) userName(slot uint32) string { return string(e.blob(e.user(slot).name)) }

// encodeCluster returns what all sessions share: policies in the order of their names, seal keys, limits and counters.
func (s *state) encodeCluster() *fsmpb.BeginImport {
	c := &fsmpb.BeginImport{
		SealKeys: encodeSealKeys(s.seals.keys), LastSealKey: s.seals.last, Floor: s.users.floor, Version: s.version,
		Limits: &fsmpb.StoredLimits{
			MaxSessions: uint32(s.limits.MaxSessions), OnLimit: onLimits.encode(&s.limits.OnLimit), Version: s.limits.Version,
		},
	}
	for _, p := range s.policies.sorted() {
		c.Policies = append(c.Policies, &fsmpb.StoredPolicy{Policy: PutWholePolicy(p.Policy), Version: p.Version})
	}
	return c
}

type decodedCluster struct {
	policies []*policy
	seals    []SealKey // with their ids in this cluster
	limits   session.ClusterLimits
}

func (s *state) decodeCluster(c *fsmpb.BeginImport, b bounds) (in decodedCluster, err *session.Error) {
	if c == nil || max(c.Version, c.Floor) > b.counter {
		return in, errRecord("version")
	}
	if in.policies, err = s.decodePolicies(c); err != nil {
		return in, err
	}
	if in.seals, err = s.decodeSealKeys(c); err != nil {
		return in, err
	}
	in.limits = session.ClusterLimits{
		MaxSessions: int(c.Limits.GetMaxSessions()), OnLimit: onLimits.decode(c.Limits.GetOnLimit()),
		Version: c.Limits.GetVersion(),
	}
	if in.limits.Validate() != nil || in.limits.Version > c.Version {
		return in, errRecord("limits")
	}
	return in, nil
}

// decodeSealKeys gives the seal keys that there will be: the moved ones, and of those that nodes have made as many as
// there is room for.
func (s *state) decodeSealKeys(c *fsmpb.BeginImport) (keys []SealKey, err *session.Error) {
	if len(c.SealKeys) > session.MaxSealKeys || uint64(s.seals.last)+uint64(c.LastSealKey) > math.MaxUint32 {
		return nil, errLimit("seal_keys")
	}
	keys = s.sealsOfNodes()
	keys = keys[max(0, len(keys)+len(c.SealKeys)-session.MaxSealKeys):]
	last := uint32(0)
	for _, m := range c.SealKeys {
		if m.Id <= last || m.Id > c.LastSealKey {
			return nil, errRecord("seal_keys")
		}
		k, ok := decodeSealKey(m)
		if !ok {
			return nil, errRecord("seal_keys")
		}
		last, k.ID = m.Id, s.seals.last+m.Id
		keys = append(keys, k)
	}
	return keys, nil
}

// insertCluster fills a state that has no policies, users or sessions.
func (s *state) insertCluster(c *fsmpb.BeginImport, in decodedCluster) {
	for _, p := range in.policies {
		s.policies.add(p)
	}
	s.seals.keys, s.seals.last, s.limits = in.seals, s.seals.last+c.LastSealKey, in.limits
	s.users.floor, s.version = max(s.users.floor, c.Floor), max(s.version, c.Version)
}

func appendUints(out []byte, values ...uint64) []byte {
	for _, v := range values {
		out = binary.LittleEndian.AppendUint64(out, v)
	}
	return out
}

func bit(set bool) byte {
	if set {
		return 1
	}
	return 0
}

// readUint returns the i-th integer that appendUints wrote. Missing bytes count as zeros.
func readUint(b []byte, i int) uint64 {
	var padded [8]byte
	copy(padded[:], b[min(8*i, len(b)):])
	return binary.LittleEndian.Uint64(padded[:])
}
