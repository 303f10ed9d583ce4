package service

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// view gives the public form of a record at a moment.
func view(r fsm.Record, nowMS int64) session.Session {
	if r.Application == "" && session.IsVisitor(r.User) {
		r.User, r.Visitor = "", true
	}
	return session.Session{
		ID: r.ID, Number: r.Number, User: r.User, Policy: r.Policy,
		CreatedAt: instant(r.CreatedMS), LastUsedAt: instant(r.LastUseMS), ExpiresAt: expiresAt(r),
		IdleTimeout: milliseconds(r.IdleMS), Permanent: r.Permanent, Prompt: prompts(r, nowMS),
		ClientAddress: r.Address, UserAgent: r.UserAgent, AttributesVersion: r.AttributesVersion,
		AuthTime: instant(r.AuthMS), Methods: slices.Clone(r.Methods), Reserved: reserved(r.Attributes),
		Application: r.Application, Visitor: r.Visitor, Label: r.Label, Parent: r.Parent,
		DeviceBound: r.DeviceBound,
	}
}

// reserved gives the attributes that protocols keep, nil when there are none.
func reserved(list []fsm.Attribute) (out session.Attributes) {
	for _, a := range list {
		if name, is := strings.CutPrefix(a.Name, session.ReservedAttributePrefix); is {
			if out == nil {
				out = session.Attributes{}
			}
			out[name] = a.Value
		}
	}
	return out
}

// checked gives the public form of a record with its roles and attributes.
func (s *Service) checked(r fsm.Record, m session.Meta) session.Checked {
	now := s.core.NowMS()
	return session.Checked{
		Session: view(
			r,
			now,
		), At: instant(now), Roles: slices.Clone(r.Roles), Rotate: r.Rotate, Attributes: s.attributesOf(r), Meta: m,
	}
}

// shown is checked with the sealed attributes, which the session's own bearer and services may see.
func (s *Service) shown(r fsm.Record, m session.Meta, openSealed bool) (session.Checked, error) {
	c := s.checked(r, m)
	if !openSealed || r.AttributesLocal || len(c.Attributes) == len(r.Attributes) {
		return c, nil
	}
	var err error
	c.Sealed, err = s.sealing.Open(r.ID, r.Attributes)
	return c, err
}

// attributes gives those that are neither sealed nor reserved.
func attributes(list []fsm.Attribute) session.Attributes {
	out := make(session.Attributes, len(list))
	for _, a := range list {
		if _, _, sealed := fsm.CutSealed(a.Value); !sealed && !strings.HasPrefix(a.Name, session.ReservedAttributePrefix) {
			out[a.Name] = a.Value
		}
	}
	return out
}

func instant(ms int64) time.Time          { return time.UnixMilli(ms).UTC() }
func milliseconds(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
func newAttributes(a session.Attributes) []*fsmpb.Attribute {
	names := make([]string, 0, len(a))
	for name := range a {
		names = append(names, name)
	}
	slices.Sort(names)
	out := make([]*fsmpb.Attribute, len(names))
	for i, name := range names {
		out[i] = &fsmpb.Attribute{Name: name, Value: a[name]}
	}
	return out
}
