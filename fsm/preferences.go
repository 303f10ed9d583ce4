package fsm

import (
	"bytes"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// A user's preferences are a blob of the form that attributes have, within the same limits. They are no part of the
// user's version: a log-in under way does not fail because its user has chosen another colour.

func (s *state) patchPreferences(c *fsmpb.PatchPreferences, r *fsmpb.Result) *session.Error {
	changes, err := s.checkOpen(c.Changes)
	if err != nil {
		return about("preferences", err)
	}
	shown, err := s.presented(c, nil)
	if err != nil {
		return err
	}
	user := s.sessions.recs.At(shown.slot).user
	old := s.arena.Get(s.users.recs.At(user).preferences)
	blob, err := s.mergeWithinBudget(old, changes, attributeQuota(c.MaxAttributesBytes))
	if err != nil {
		return about("preferences", err)
	}
	if !bytes.Equal(blob, old) {
		u := s.mutUser(user)
		s.arena.Drop(u.preferences, s.shared)
		u.preferences = s.arena.Put(blob)
	}
	s.use(shown.slot, true)
	s.answer(shown, r)
	return nil
}

// checkOpen is checkChanges where no sealed value may stand.
func (s *state) checkOpen(changes []*fsmpb.AttributeChange) ([]*fsmpb.AttributeChange, *session.Error) {
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool { return !inTheOpen(c.Value) }) {
		return nil, errMalformed()
	}
	return s.checkChanges(changes)
}

// inTheOpen tells values that are not sealed.
func inTheOpen(value []byte) bool { return len(value) == 0 || value[0] != sealMark }

// Preferences are those of a user, in the order of their names.
func (m *Machine) Preferences(user string) []Attribute {
	return reading(m, func(s *state) []Attribute {
		slot := s.findUser(user)
		if slot == 0 {
			return nil
		}
		return attributesOf(s.arena.Get(s.users.recs.At(slot).preferences))
	})
}
