package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

type (
	// SealKey holds the public parameters of a seal key: enough to derive it from the passphrase and verify the result.
	SealKey = seal.Key
	// SealKeyHolder is a node and the keys that it can derive.
	SealKeyHolder = seal.Holder
	// SealKeyQuery asks every node whether its passphrases can derive some keys.
	SealKeyQuery = seal.Query
	// SealKeyReply is one node's reply to a SealKeyQuery.
	SealKeyReply = seal.Reply
)

// SealedValueHeader returns the header of a value sealed with key id. The nonce and ciphertext follow it.
func SealedValueHeader(id uint32) []byte { return seal.Header(id) }

// SplitSealedValue splits a sealed value into its key id and its nonce and ciphertext. ok is false if it is not sealed.
func SplitSealedValue(value []byte) (id uint32, sealed []byte, ok bool) { return seal.Split(value) }

// SealKeys returns the known seal keys sorted by id, and the last id assigned.
func (m *Machine) SealKeys() (keys []SealKey, last uint32) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return stateOf(m).seals.Keys(), stateOf(m).seals.LastID()
}

// SealKeyHolders returns the keys that each node has reported. The result is shared and must not be modified.
func (m *Machine) SealKeyHolders() []SealKeyHolder {
	return withReadLock(m, func(s *state) []SealKeyHolder { return s.seals.Holders() })
}

// replaceSealed stores values that a node has sealed again with another key, unless they have changed since the node
// read them. The count is the number of replaced values.
func (s *state) replaceSealed(c *fsmpb.ReplaceSealed, r *fsmpb.Result) *session.Error {
	if c.User != "" {
		return s.replaceSealedVerifier(c, r)
	}
	err := cmp.Or(check.SessionID("id", c.Id), check.Count("changes", len(c.Changes), session.MaxAttributes))
	if err != nil {
		return err
	}
	slot := s.sessions.findByID(session.ID(c.Id))
	if slot == 0 || !s.isActive(slot) {
		return contract.ErrNoSuchSession()
	}
	old := attrs.Blob(s.arena.Get(s.sessions.at(slot).attributes))
	changes, err := s.currentSealedChanges(old, c.Changes)
	if err != nil {
		return withField("attributes", err)
	}
	blob, err := s.mergeBlob(old, changes, contract.MaxAttributesBytes)
	if err != nil {
		return withField("attributes", err)
	}
	if len(changes) > 0 {
		s.storeAttributes(slot, blob)
	}
	table.SetCount(r, uint64(len(changes)))
	return nil
}

// currentSealedChanges validates changes to sealed values, and keeps those whose old value is still in the blob.
func (s *state) currentSealedChanges(blob attrs.Blob, changes []*fsmpb.SealedChange) (attrs.Changes, *session.Error) {
	all := make([]*fsmpb.AttributeChange, len(changes))
	old := make(map[string][]byte, len(changes))
	for i, c := range changes {
		if !seal.IsSealed(c.New) || !s.seals.Accepts(c.New) {
			return nil, session.Invalid("changes.new", "a new value is not sealed with a known key")
		}
		all[i] = &fsmpb.AttributeChange{Name: c.Name, Value: c.New}
		old[c.Name] = c.Old
	}
	sorted, err := attrs.ParseChanges(all)
	if err != nil {
		return nil, err
	}
	stored := make(map[string][]byte, len(changes))
	for name, value := range blob.All() {
		stored[string(name)] = value
	}
	return slices.DeleteFunc(sorted, func(c *fsmpb.AttributeChange) bool {
		return !seal.IsSealed(stored[c.Name]) || !bytes.Equal(stored[c.Name], old[c.Name])
	}), nil
}

// errSealKeyGone rejects a value sealed with a retired key.
func errSealKeyGone(field string) *session.Error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   field,
		Message: "the seal key was retired meanwhile; try again",
	}
}
