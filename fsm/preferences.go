package fsm

import (
	"bytes"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/session"
)

// A user's preferences have the format and limits of attributes. Changing them does not change the user's version, so a
// concurrent login does not fail.

func (s *state) patchPreferences(c *fsmpb.PatchPreferences, r *fsmpb.Result) *session.Error {
	changes, err := s.checkUnsealedAttributeChanges(c.Changes)
	if err != nil {
		return withField("preferences", err)
	}
	presented, err := s.resolvePresentedKey(c, nil)
	if err != nil {
		return err
	}
	rec := s.sessions.at(presented.slot)
	old := attrs.Blob(s.arena.Get(s.users.at(rec.user).preferences))
	blob, err := s.mergeBlob(old, changes, attrs.SizeLimit(c.MaxAttributesBytes))
	if err == nil {
		err = s.checkPreferenceGrowth(rec, len(blob)-len(old))
	}
	if err != nil {
		return withField("preferences", err)
	}
	if !bytes.Equal(blob, old) {
		u := s.users.mutable(rec.user)
		s.users.setPreferences(u, blob)
	}
	s.recordTouch(presented.slot, true)
	s.setResultFromPresentedKey(presented, r)
	return nil
}

// Preferences returns a user's preferences, sorted by name. The values are read-only.
func (m *Machine) Preferences(user string) []Attribute {
	return withReadLock(m, func(s *state) []Attribute {
		slot := s.users.find(user)
		if slot == 0 {
			return nil
		}
		return attrs.Blob(s.arena.Retain(s.users.at(slot).preferences)).Decode()
	})
}
