package fsm

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A sealed value is stored as an ordinary attribute. It starts with a byte that cannot start JSON, so other code needs
// no special case, and limits count its stored size.
const (
	sealMark    = 0
	sealIDBytes = 4

	// SealSaltBytes and SealCheckBytes are the lengths in a SealKey.
	SealSaltBytes  = 16
	SealCheckBytes = 16
)

// SealedValueHeader returns the header of a value sealed with key id. The nonce and ciphertext follow it.
func SealedValueHeader(id uint32) []byte { return binary.BigEndian.AppendUint32([]byte{sealMark}, id) }

// SplitSealedValue splits a sealed value into its key id and its nonce and ciphertext. ok is false if it is not sealed.
func SplitSealedValue(value []byte) (id uint32, sealed []byte, ok bool) {
	if len(value) <= contract.SealOverheadBytes || value[0] != sealMark {
		return 0, nil, false
	}
	return binary.BigEndian.Uint32(value[1:]), value[1+sealIDBytes:], true
}

// SealKey holds the public parameters of a seal key: enough to derive it from the passphrase and verify the result.
type SealKey struct {
	ID          uint32
	Salt        [SealSaltBytes]byte
	MemoryKiB   uint32
	Iterations  uint32
	Parallelism uint8
	Check       [SealCheckBytes]byte
	Uses        int // values that are sealed with it
}

// NodeSealKeyReport is a node and the keys that it can derive.
type NodeSealKeyReport struct {
	Node string
	IDs  []uint32
}

// sealKeyState is the state of the seal keys. It is small, so it is copied on every change and read.
type sealKeyState struct {
	keys    []SealKey // sorted by id
	last    uint32    // the highest id ever assigned
	holders []NodeSealKeyReport
}

func (s *sealKeyState) find(id uint32) int {
	return slices.IndexFunc(s.keys, func(k SealKey) bool { return k.ID == id })
}

// countSealKeyUses adds n (1 or -1) to the use count of the key of each sealed value in a blob.
func (s *state) countSealKeyUses(blob []byte, delta int) {
	for _, value := range eachAttribute(blob) {
		s.adjustSealKeyUseCount(value, delta)
	}
}

func (s *state) adjustSealKeyUseCount(value []byte, delta int) {
	if id, _, ok := SplitSealedValue(value); ok {
		s.seals.keys[s.seals.find(id)].Uses += delta
	}
}

// isUnsealedOrHasKnownKey reports whether a value is unsealed, or well formed and sealed with a known key.
func (s *state) isUnsealedOrHasKnownKey(value []byte) bool {
	if isUnsealed(value) {
		return true
	}
	id, _, ok := SplitSealedValue(value)
	return ok && s.seals.find(id) >= 0
}

func (s *state) putSealKey(c *fsmpb.PutSealKey, r *fsmpb.Result) *session.Error {
	k, ok := sealKeyFromProto(c)
	if !ok {
		return errMalformedCommand()
	}
	if c.After != s.seals.last {
		return errConcurrentChange("after")
	}
	keys := slices.Clone(s.seals.keys)
	if len(keys) >= contract.MaxSealKeys {
		unused := slices.IndexFunc(keys, func(k SealKey) bool { return k.Uses == 0 && !s.isSealKeyNeededByRestore(k) })
		if unused < 0 {
			return errClusterLimit("seal_keys")
		}
		keys = slices.Delete(keys, unused, unused+1)
	}
	s.seals.last++
	k.ID = s.seals.last
	keys = append(keys, k)
	s.seals.keys = keys
	setResultVersion(r, uint64(k.ID))
	return nil
}

// isSealKeyNeededByRestore reports whether the restore in progress may still import values sealed with k.
func (s *state) isSealKeyNeededByRestore(k SealKey) bool {
	return s.migration.phase == PhaseRestoring && k.ID > s.migration.sealOffset && k.ID <= s.migration.sealLast
}

// sealKeyFromProto converts a key without assigning an id. It returns false if the parameters are invalid.
func sealKeyFromProto(c *fsmpb.PutSealKey) (k SealKey, ok bool) {
	if len(c.Salt) != SealSaltBytes || len(c.Check) != SealCheckBytes || c.MemoryKib == 0 || c.Iterations == 0 ||
		c.Parallelism == 0 ||
		c.Parallelism > math.MaxUint8 {
		return k, false
	}
	k = SealKey{MemoryKiB: c.MemoryKib, Iterations: c.Iterations, Parallelism: uint8(c.Parallelism)}
	copy(k.Salt[:], c.Salt)
	copy(k.Check[:], c.Check)
	return k, true
}

// putNodeSealKeyReport records which keys a node holds, and reports whether c is valid. If there are too many nodes, it
// evicts the one with the oldest report, which has left the cluster.
func (s *state) putNodeSealKeyReport(c *fsmpb.HoldSealKeys) bool {
	if !isValidNodeID(c.Node) || len(c.Ids) > contract.MaxSealKeys || !isAscending(c.Ids) {
		return false
	}
	s.seals.holders = slices.DeleteFunc(slices.Clone(s.seals.holders),
		func(h NodeSealKeyReport) bool { return h.Node == c.Node })
	if len(s.seals.holders) >= contract.MaxSealHolders {
		s.seals.holders = s.seals.holders[1:]
	}
	s.seals.holders = append(s.seals.holders, NodeSealKeyReport{Node: c.Node, IDs: slices.Clone(c.Ids)})
	return true
}

func isAscending(ids []uint32) bool {
	for i, id := range ids {
		if id == 0 || i > 0 && id <= ids[i-1] {
			return false
		}
	}
	return true
}

func (s *state) replaceSealedValues(c *fsmpb.ReplaceSealed, r *fsmpb.Result) *session.Error {
	if c.User != "" {
		return s.resealMD5PasswordHash(c, r)
	}
	id, ok := parseSessionID(c.Id)
	if !ok || len(c.Changes) > session.MaxAttributes {
		return errMalformedCommand()
	}
	slot := s.findByID(id)
	if slot == 0 || !s.isActive(slot) {
		return contract.ErrNoSuchSession()
	}
	changes, err := s.filterCurrentSealedValueChanges(s.arena.Get(s.sessions.recs.At(slot).attributes), c.Changes)
	if err != nil {
		return withField("attributes", err)
	}
	blob, err := mergeAttributes(s.arena.Get(s.sessions.recs.At(slot).attributes), changes, contract.MaxAttributesBytes)
	if err != nil {
		return withField("attributes", err)
	}
	if len(changes) > 0 {
		s.storeAttributes(slot, blob)
	}
	r.Payload = &fsmpb.Result_Count{Count: uint64(len(changes))}
	return nil
}

// filterCurrentSealedValueChanges validates changes to sealed values, and keeps those whose old value is still in the
// blob.
func (s *state) filterCurrentSealedValueChanges(
	blob []byte, changes []*fsmpb.SealedChange,
) ([]*fsmpb.AttributeChange, *session.Error) {
	all := make([]*fsmpb.AttributeChange, len(changes))
	old := make(map[string]string, len(changes))
	for i, c := range changes {
		if _, _, sealed := SplitSealedValue(c.New); !sealed || !s.isUnsealedOrHasKnownKey(c.New) {
			return nil, errMalformedCommand()
		}
		all[i] = &fsmpb.AttributeChange{Name: c.Name, Value: c.New}
		old[c.Name] = string(c.Old)
	}
	all, err := s.checkAttributeChanges(all)
	if err != nil {
		return nil, err
	}
	present := make(map[string]string, len(changes))
	for name, value := range eachAttribute(blob) {
		present[string(name)] = string(value)
	}
	return slices.DeleteFunc(all, func(c *fsmpb.AttributeChange) bool {
		was, there := present[c.Name]
		_, _, sealed := SplitSealedValue([]byte(was))
		return !there || !sealed || was != old[c.Name]
	}), nil
}

// SealKeys returns the known seal keys sorted by id, and the last id assigned.
func (m *Machine) SealKeys() (keys []SealKey, last uint32) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Clone(m.state.seals.keys), m.state.seals.last
}

// NodeSealKeyReports returns the keys that each node has reported. The result is shared and must not be modified.
func (m *Machine) NodeSealKeyReports() []NodeSealKeyReport {
	return withReadLock(m, func(s *state) []NodeSealKeyReport { return s.seals.holders })
}

// SealKeyQuery asks every node whether its passphrases can derive some keys, which need not be known to the cluster.
// Queries and replies pass through the log without changing the state.
type SealKeyQuery struct {
	ID   uint64
	AtMS int64 // replicated time, so a node that replays the log can ignore old queries
	Keys []SealKey
}

// SealKeyReply is one node's reply to a SealKeyQuery.
type SealKeyReply struct {
	QueryID uint64
	Node    string
	Opens   bool // the node can derive all the keys
}

// Command returns the command that sends the query.
func (q SealKeyQuery) Command() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_QuerySealKeys{
		QuerySealKeys: &fsmpb.QuerySealKeys{QueryId: q.ID, Keys: encodeSealKeys(q.Keys)},
	}}
}

// Command returns the command that sends the reply.
func (a SealKeyReply) Command() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_ReplySealKeys{
		ReplySealKeys: &fsmpb.ReplySealKeys{QueryId: a.QueryID, Node: a.Node, CanDecrypt: a.Opens},
	}}
}

func (s *state) querySealKeys(c *fsmpb.QuerySealKeys) *session.Error {
	q := SealKeyQuery{ID: c.QueryId, AtMS: s.clock}
	if len(c.Keys) > contract.MaxSealKeys {
		return errMalformedCommand()
	}
	for _, m := range c.Keys {
		k, ok := decodeSealKey(m)
		if !ok {
			return errMalformedCommand()
		}
		q.Keys = append(q.Keys, k)
	}
	s.sealQueries = append(s.sealQueries, q)
	return nil
}

func (s *state) replySealKeys(c *fsmpb.ReplySealKeys) {
	s.sealReplies = append(s.sealReplies, SealKeyReply{QueryID: c.QueryId, Node: c.Node, Opens: c.CanDecrypt})
}

func encodeSealKeys(keys []SealKey) (out []*fsmpb.StoredSealKey) {
	for _, k := range keys {
		out = append(out, &fsmpb.StoredSealKey{
			Id: k.ID, Salt: k.Salt[:], MemoryKib: k.MemoryKiB, Iterations: k.Iterations, Parallelism: uint32(k.Parallelism),
			Check: k.Check[:],
		})
	}
	return out
}

// decodeSealKey validates a key. It ignores the id.
func decodeSealKey(m *fsmpb.StoredSealKey) (SealKey, bool) {
	return sealKeyFromProto(&fsmpb.PutSealKey{
		Salt: m.Salt, MemoryKib: m.MemoryKib, Iterations: m.Iterations, Parallelism: m.Parallelism, Check: m.Check,
	})
}
