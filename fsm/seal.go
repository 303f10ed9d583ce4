package fsm

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// A sealed value stands among the attributes like any other. It begins with a byte that no JSON begins with, so that
// nothing else needs to know of it: limits count its bytes as they are.
const (
	sealMark    = 0
	sealIDBytes = 4

	// SealSaltBytes and SealCheckBytes are the lengths in a SealKey.
	SealSaltBytes  = 16
	SealCheckBytes = 16
)

// SealHeader begins a value that is sealed with key id; nonce and ciphertext follow.
func SealHeader(id uint32) []byte { return binary.BigEndian.AppendUint32([]byte{sealMark}, id) }

// CutSealed tells whether a value is sealed, and if so gives the key's id, and nonce and ciphertext.
func CutSealed(value []byte) (id uint32, sealed []byte, ok bool) {
	if len(value) <= session.SealOverheadBytes || value[0] != sealMark {
		return 0, nil, false
	}
	return binary.BigEndian.Uint32(value[1:]), value[1+sealIDBytes:], true
}

// SealKey is what the cluster knows of a key: enough to derive it from the right password, and to know it again.
type SealKey struct {
	ID          uint32
	Salt        [SealSaltBytes]byte
	MemoryKiB   uint32
	Iterations  uint32
	Parallelism uint8
	Check       [SealCheckBytes]byte
	Uses        int // values that are sealed with it
}

// SealHolder is a node and the keys that it can derive.
type SealHolder struct {
	Node string
	IDs  []uint32
}

// seals is what is known of sealing. There is little of it, so it is copied whole when it changes or is read.
type seals struct {
	keys    []SealKey // in the order of their ids
	last    uint32    // the highest id ever given
	holders []SealHolder
}

func (s *seals) find(id uint32) int {
	return slices.IndexFunc(s.keys, func(k SealKey) bool { return k.ID == id })
}

// countSealed adds the sealed values of a blob to their keys' uses, or with -1 takes them out.
func (s *state) countSealed(blob []byte, n int) {
	for _, value := range eachAttribute(blob) {
		s.countSealedValue(value, n)
	}
}

func (s *state) countSealedValue(value []byte, n int) {
	if id, _, ok := CutSealed(value); ok {
		s.seals.keys[s.seals.find(id)].Uses += n
	}
}

// mayStore tells whether a value may become an attribute: it is not sealed, or well formed and with a known key.
func (s *state) mayStore(value []byte) bool {
	if inTheOpen(value) {
		return true
	}
	id, _, ok := CutSealed(value)
	return ok && s.seals.find(id) >= 0
}

func (s *state) putSealKey(c *fsmpb.PutSealKey, r *fsmpb.Result) *session.Error {
	k, ok := sealKeyOf(c)
	if !ok {
		return errMalformed()
	}
	if c.After != s.seals.last {
		return errChanged("after")
	}
	keys := slices.Clone(s.seals.keys)
	if len(keys) >= session.MaxSealKeys {
		unused := slices.IndexFunc(keys, func(k SealKey) bool { return k.Uses == 0 && !s.maySealMore(k) })
		if unused < 0 {
			return errLimit("seal_keys")
		}
		keys = slices.Delete(keys, unused, unused+1)
	}
	s.seals.last++
	k.ID = s.seals.last
	keys = append(keys, k)
	s.seals.keys = keys
	setVersion(r, uint64(k.ID))
	return nil
}

// maySealMore tells whether a filling may still bring values that a key has sealed.
func (s *state) maySealMore(k SealKey) bool {
	return s.moving.phase == PhaseFilling && k.ID > s.moving.sealOffset && k.ID <= s.moving.sealLast
}

// sealKeyOf converts a key, whose id is not given yet; false when there is none such.
func sealKeyOf(c *fsmpb.PutSealKey) (k SealKey, ok bool) {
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

// putSealHolder records which keys a node holds, and reports whether c is valid. If there are too many nodes, it evicts
// the one with the oldest report, which has left the cluster.
func (s *state) putSealHolder(c *fsmpb.HoldSealKeys) bool {
	if !validNode(c.Node) || len(c.Ids) > session.MaxSealKeys || !ascending(c.Ids) {
		return false
	}
	s.seals.holders = slices.DeleteFunc(slices.Clone(s.seals.holders), func(h SealHolder) bool { return h.Node == c.Node })
	if len(s.seals.holders) >= session.MaxSealHolders {
		s.seals.holders = s.seals.holders[1:]
	}
	s.seals.holders = append(s.seals.holders, SealHolder{Node: c.Node, IDs: slices.Clone(c.Ids)})
	return true
}

func ascending(ids []uint32) bool {
	for i, id := range ids {
		if id == 0 || i > 0 && id <= ids[i-1] {
			return false
		}
	}
	return true
}

func (s *state) replaceSealed(c *fsmpb.ReplaceSealed, r *fsmpb.Result) *session.Error {
	if c.User != "" {
		return s.replaceVerifier(c, r)
	}
	id, ok := sessionID(c.Id)
	if !ok || len(c.Changes) > session.MaxAttributes {
		return errMalformed()
	}
	slot := s.findID(id)
	if slot == 0 || !s.alive(slot) {
		return session.ErrNoSuchSession()
	}
	changes, err := s.revalidate(s.arena.Get(s.sessions.recs.At(slot).attributes), c.Changes)
	if err != nil {
		return about("attributes", err)
	}
	blob, err := mergeAttributes(s.arena.Get(s.sessions.recs.At(slot).attributes), changes, session.MaxAttributesBytes)
	if err != nil {
		return about("attributes", err)
	}
	if len(changes) > 0 {
		s.storeAttributes(slot, blob)
	}
	r.Payload = &fsmpb.Result_Count{Count: uint64(len(changes))}
	return nil
}

// revalidate judges changes of sealed values and keeps those whose old value still stands in the blob.
func (s *state) revalidate(blob []byte, changes []*fsmpb.SealedChange) ([]*fsmpb.AttributeChange, *session.Error) {
	all := make([]*fsmpb.AttributeChange, len(changes))
	old := make(map[string]string, len(changes))
	for i, c := range changes {
		if _, _, sealed := CutSealed(c.New); !sealed || !s.mayStore(c.New) {
			return nil, errMalformed()
		}
		all[i] = &fsmpb.AttributeChange{Name: c.Name, Value: c.New}
		old[c.Name] = string(c.Old)
	}
	all, err := s.checkChanges(all)
	if err != nil {
		return nil, err
	}
	present := make(map[string]string, len(changes))
	for name, value := range eachAttribute(blob) {
		present[string(name)] = string(value)
	}
	return slices.DeleteFunc(all, func(c *fsmpb.AttributeChange) bool {
		was, there := present[c.Name]
		_, _, sealed := CutSealed([]byte(was))
		return !there || !sealed || was != old[c.Name]
	}), nil
}

// SealKeys returns the known seal keys in the order of their ids, and the last id that was given.
func (m *Machine) SealKeys() (keys []SealKey, last uint32) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Clone(m.state.seals.keys), m.state.seals.last
}

// SealHolders returns which nodes have said what keys they hold. The answer is shared and must not be changed.
func (m *Machine) SealHolders() []SealHolder {
	return reading(m, func(s *state) []SealHolder { return s.seals.holders })
}

// SealQuestion asks every node whether its passwords open what is sealed with some keys. The cluster need not know the
// keys. Questions and answers pass through the log and leave nothing in the state.
type SealQuestion struct {
	ID   uint64
	AtMS int64 // the replicated clock then: a node that reads the log again meets old questions
	Keys []SealKey
}

// SealAnswer is what one node answers.
type SealAnswer struct {
	Question uint64
	Node     string
	Opens    bool // what all of the keys have sealed
}

// Command asks the question.
func (q SealQuestion) Command() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_QuerySealKeys{
		QuerySealKeys: &fsmpb.QuerySealKeys{QueryId: q.ID, Keys: encodeSealKeys(q.Keys)},
	}}
}

// Command gives the answer.
func (a SealAnswer) Command() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_ReplySealKeys{
		ReplySealKeys: &fsmpb.ReplySealKeys{QueryId: a.Question, Node: a.Node, CanDecrypt: a.Opens},
	}}
}

func (s *state) askSealKeys(c *fsmpb.QuerySealKeys) *session.Error {
	q := SealQuestion{ID: c.QueryId, AtMS: s.clock}
	if len(c.Keys) > session.MaxSealKeys {
		return errMalformed()
	}
	for _, m := range c.Keys {
		k, ok := decodeSealKey(m)
		if !ok {
			return errMalformed()
		}
		q.Keys = append(q.Keys, k)
	}
	s.sealQuestions = append(s.sealQuestions, q)
	return nil
}

func (s *state) answerSealKeys(c *fsmpb.ReplySealKeys) {
	s.sealAnswers = append(s.sealAnswers, SealAnswer{Question: c.QueryId, Node: c.Node, Opens: c.CanDecrypt})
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
	return sealKeyOf(&fsmpb.PutSealKey{
		Salt: m.Salt, MemoryKib: m.MemoryKib, Iterations: m.Iterations, Parallelism: m.Parallelism, Check: m.Check,
	})
}
