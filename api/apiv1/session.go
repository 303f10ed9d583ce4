package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromSession returns the model of a session.
func FromSession(s session.Session) Session {
	return Session{
		ID: s.ID, Number: s.Number, User: s.User, Policy: s.Policy, Methods: nonNilSlice(s.Methods),
		CreatedAt: Timestamp(s.CreatedAt), LastUsedAt: Timestamp(s.LastUsedAt), ExpiresAt: Timestamp(s.ExpiresAt),
		AuthTime: Timestamp(s.AuthTime), IdleTimeoutS: idleTimeoutSeconds(&s), Permanent: s.Permanent, Prompt: s.Prompt,
		ClientIP: s.ClientAddress, UserAgent: s.UserAgent, AttributesVersion: s.AttributesVersion,
		Application: s.Application, Anonymous: s.Anonymous, Label: s.Label, ParentID: s.Parent, DeviceBound: s.DeviceBound,
		Audience: string(s.Audience), SecondFactor: s.SecondFactor,
	}
}

// idleTimeoutSeconds returns a session's idle_timeout_s: -1 if the session is permanent.
func idleTimeoutSeconds(s *session.Session) Seconds {
	if s.Permanent {
		return minusOne
	}
	return Seconds(s.IdleTimeout)
}

func (m Session) toDomain() session.Session {
	return session.Session{
		ID: m.ID, Number: m.Number, User: m.User, Policy: m.Policy, Methods: m.Methods,
		CreatedAt: time.Time(m.CreatedAt), LastUsedAt: time.Time(m.LastUsedAt), ExpiresAt: time.Time(m.ExpiresAt),
		AuthTime: time.Time(m.AuthTime), IdleTimeout: max(0, time.Duration(m.IdleTimeoutS)), Permanent: m.Permanent,
		Prompt: m.Prompt, ClientAddress: m.ClientIP, UserAgent: m.UserAgent, AttributesVersion: m.AttributesVersion,
		Application: m.Application, Anonymous: m.Anonymous, Label: m.Label, Parent: m.ParentID, DeviceBound: m.DeviceBound,
		Audience: session.Audience(m.Audience), SecondFactor: m.SecondFactor,
	}
}

// FromCheckResult returns the model of a session with its roles and attributes.
func FromCheckResult(c session.CheckResult) CheckedSession {
	return CheckedSession{
		Session: FromSession(c.Session), Roles: nonNilSlice(c.Roles), Rotate: c.Rotate,
		Attributes: nonNilMap(c.Attributes), SealedAttributes: c.Sealed,
		Email: c.Email, Groups: c.Groups, GroupsExpired: c.GroupsExpired, DisplayName: c.DisplayName,
	}
}

// ToDomain is the inverse of FromCheckResult.
func (m CheckedSession) ToDomain(meta session.ResponseMeta) session.CheckResult {
	return session.CheckResult{
		Session: m.toDomain(), Roles: m.Roles, Rotate: m.Rotate, Attributes: m.Attributes, Sealed: m.SealedAttributes,
		UserInfo: session.UserInfo{Email: m.Email, Groups: m.Groups}, GroupsExpired: m.GroupsExpired, ResponseMeta: meta,
		DisplayName: m.DisplayName,
	}
}

// FromIssuedSession returns the model of a session with its key. The model holds the secret in clear.
func FromIssuedSession(i session.IssuedSession) IssuedSession {
	return IssuedSession{
		Session: FromSession(i.Session), Key: i.Key.Reveal(), DeviceRegistration: i.Registration,
		CookieMaxAgeS: CeilSeconds(i.CookieLifetime), Attributes: nonNilMap(i.Attributes), SealedAttributes: i.Sealed,
	}
}

// ToDomain is the inverse of FromIssuedSession. A malformed key becomes the zero Key.
func (m IssuedSession) ToDomain(meta session.ResponseMeta) session.IssuedSession {
	key, _ := session.ParseKey(m.Key)
	return session.IssuedSession{
		Session: m.toDomain(), Key: key, Registration: m.DeviceRegistration, ResponseMeta: meta,
		CookieLifetime: time.Duration(m.CookieMaxAgeS) * time.Second, Attributes: m.Attributes, Sealed: m.SealedAttributes,
	}
}

// FromSessionList returns the model of a page of sessions.
func FromSessionList(l session.SessionList) SessionPage {
	return SessionPage{Items: mapSlice(l.Items, FromSession), NextCursor: nilIfZero(l.NextCursor), SessionsNode: l.Node}
}

// ToDomain is the inverse of FromSessionList.
func (m SessionPage) ToDomain(meta session.ResponseMeta) session.SessionList {
	meta.Node = m.SessionsNode
	return session.SessionList{
		Items: mapSlice(m.Items, Session.toDomain), NextCursor: valueOr(m.NextCursor, ""), ResponseMeta: meta,
	}
}

// FromRevokeResult returns the model of a revocation's result.
func FromRevokeResult(r session.RevokeResult) Revoked {
	return Revoked{Revoked: r.Count, SessionsNode: r.Node}
}

// ToDomain is the inverse of FromRevokeResult.
func (m Revoked) ToDomain(meta session.ResponseMeta) session.RevokeResult {
	meta.Node = m.SessionsNode
	return session.RevokeResult{Count: m.Revoked, ResponseMeta: meta}
}
