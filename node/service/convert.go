package service

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// toSession converts a record to its public form at nowMS.
func toSession(r fsm.SessionRecord, nowMS int64) session.Session {
	if r.Application == "" && username.IsAnonymousOwner(r.User) {
		r.User, r.Anonymous = "", true
	}
	return session.Session{
		ID: r.ID, Number: r.Number, User: r.User, Policy: r.Policy,
		CreatedAt: timeFromMS(r.CreatedMS), LastUsedAt: timeFromMS(r.LastUseMS), ExpiresAt: expiresAt(r),
		IdleTimeout: milliseconds(r.IdleMS), Permanent: r.Permanent, Prompt: isInInactivityWarningPeriod(r, nowMS),
		ClientAddress: r.Address, UserAgent: r.UserAgent, AttributesVersion: r.AttributesVersion,
		AuthTime: timeFromMS(r.AuthMS), Methods: slices.Clone(r.Methods), Reserved: protocolReservedAttributes(r.Attributes),
		Application: r.Application, Anonymous: r.Anonymous, Label: r.Label, Parent: r.Parent,
		DeviceBound: r.DeviceBound, Audience: r.Audience,
	}
}

// protocolReservedAttributes returns the attributes reserved for protocols, or nil.
func protocolReservedAttributes(list []fsm.Attribute) (out session.Attributes) {
	for _, a := range list {
		if name, is := strings.CutPrefix(a.Name, contract.ReservedAttributePrefix); is {
			if out == nil {
				out = session.Attributes{}
			}
			out[name] = a.Value
		}
	}
	return out
}

func groupsExpired(r fsm.SessionRecord, nowMS int64) bool {
	return r.GroupsExpiryMS != 0 && nowMS >= r.GroupsExpiryMS
}

// toCheckResult converts a record to its public form with roles and attributes.
func (s *Service) toCheckResult(r fsm.SessionRecord, m session.ResponseMeta) session.CheckResult {
	now := s.core.NowMS()
	expired := groupsExpired(r, now)
	if expired {
		r.Info.Groups = nil
	}
	return session.CheckResult{
		Session: toSession(r, now), UserInfo: r.Info, GroupsExpired: expired,
		At: timeFromMS(now), Roles: slices.Clone(r.Roles), Rotate: r.Rotate, Attributes: s.attributesOf(r),
		ResponseMeta: m,
	}
}

// toCheckResultWithSealedAttributes is like toCheckResult, but adds the decrypted sealed attributes if openSealed is
// set.
func (s *Service) toCheckResultWithSealedAttributes(
	r fsm.SessionRecord, m session.ResponseMeta, openSealed bool,
) (session.CheckResult, error) {
	c := s.toCheckResult(r, m)
	if !openSealed || r.AttributesLocal || len(c.Attributes) == len(r.Attributes) {
		return c, nil
	}
	var err error
	c.Sealed, err = s.sealing.OpenAttributes(r.ID, r.Attributes)
	return c, err
}

// plainAttributes returns the attributes that are neither sealed nor reserved.
func plainAttributes(list []fsm.Attribute) session.Attributes {
	out := make(session.Attributes, len(list))
	for _, a := range list {
		if _, _, sealed := fsm.SplitSealedValue(a.Value); !sealed && !strings.HasPrefix(a.Name,
			contract.ReservedAttributePrefix) {
			out[a.Name] = a.Value
		}
	}
	return out
}

func timeFromMS(ms int64) time.Time       { return time.UnixMilli(ms).UTC() }
func milliseconds(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
func encodeAttributes(a session.Attributes) []*fsmpb.Attribute {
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
