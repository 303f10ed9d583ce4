package apiv1

import "github.com/hydrastore/hydrastore/session"

// FromKeySurvey returns the model of a survey.
func FromKeySurvey(s session.KeySurvey) KeySurvey {
	m := KeySurvey{Keys: s.Keys, Shapes: mapSlice(s.Shapes, func(h session.KeyShape) KeyShape {
		return KeyShape{
			Pattern: h.Pattern, Keys: h.Keys, Sessions: h.Sessions, Type: h.Type, Encoding: h.Encoding,
			UserFields: nonNilSlice(h.UserFields),
		}
	})}
	m.MissingUserField, m.Fields = s.MissingUserField, nonNilSlice(s.Fields)
	if p := s.Proposal; p != nil {
		m.Proposal = &ProfileProposal{
			Pattern: p.Pattern, Framework: p.Framework, Profile: p.Profile, UserField: p.UserField,
			SessionPatterns: nonNilSlice(p.SessionPatterns),
		}
	}
	return m
}

// ToDomain is the inverse of FromKeySurvey.
func (m KeySurvey) ToDomain() session.KeySurvey {
	s := session.KeySurvey{Keys: m.Keys, Shapes: mapSlice(m.Shapes, func(h KeyShape) session.KeyShape {
		return session.KeyShape{
			Pattern: h.Pattern, Keys: h.Keys, Sessions: h.Sessions, Type: h.Type, Encoding: h.Encoding,
			UserFields: h.UserFields,
		}
	})}
	s.MissingUserField, s.Fields = m.MissingUserField, m.Fields
	if p := m.Proposal; p != nil {
		s.Proposal = &session.ProfileProposal{
			Pattern: p.Pattern, Framework: p.Framework, Profile: p.Profile, UserField: p.UserField,
			SessionPatterns: p.SessionPatterns,
		}
	}
	return s
}
