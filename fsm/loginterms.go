package fsm

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// LoginTerms are what a node needs to know of a policy before it writes a log-in. The command says what the node knew,
// and apply refuses it where the policy says something else by then, so an answer that is out of date does no harm.
type LoginTerms struct {
	Policy          string // its name
	KeyFormat       session.KeyFormat
	Attributes      session.AttributesPlace
	AttributesWrite session.AttributesWriter // for what stays in the node's memory
}

// LoginTerms tells under which terms the user logs in to the named policy; "" = its first one.
func (m *Machine) LoginTerms(user, policy string) LoginTerms {
	return reading(m, func(s *state) LoginTerms {
		if policy == "" {
			if slot := s.findUser(user); slot != 0 {
				if own := s.arena.Get(s.users.recs.At(slot).policies); len(own) > 0 {
					return termsOf(s.policies.byIndex[own[0]].Policy)
				}
			}
			policy = session.DefaultPolicyName
		}
		if _, p := s.policies.find(policy); p != nil {
			return termsOf(p.Policy)
		}
		return termsOf(session.DefaultPolicy())
	})
}

func termsOf(p session.Policy) LoginTerms {
	return LoginTerms{Policy: p.Name, KeyFormat: p.KeyFormat, Attributes: p.Attributes, AttributesWrite: p.AttributesWrite}
}

// judgeTerms refuses a log-in whose node knew other terms than the policy's. Nobody is turned away by that: it comes
// again.
func (s *state) judgeTerms(c *fsmpb.CreateSession, l *login) *session.Error {
	p := s.policies.byIndex[l.policy]
	local := p.Attributes == session.AttributesLocal
	switch {
	case keyFormats.decode(c.KeyFormat) != p.KeyFormat:
		return errOutdated(OutdatedPolicy)
	case c.AttributesLocal != local:
		return errOutdated(OutdatedPolicy)
	case local && slices.ContainsFunc(c.Attributes, func(a *fsmpb.Attribute) bool { return !isReserved(a.Name) }):
		return errInvalid("attributes")
	}
	return nil
}

func isReserved(name string) bool { return strings.HasPrefix(name, session.ReservedAttributePrefix) }

func attributesPlace(local bool) session.AttributesPlace {
	if local {
		return session.AttributesLocal
	}
	return session.AttributesShared
}
