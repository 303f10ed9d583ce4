package sessions

import (
	"errors"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// responder converts session records to their public form.
type responder struct {
	core         *core.Core
	fsm          *fsm.Machine
	sealing      *sealing.Keyring
	local        *localAttributes
	turns        *attributeTurns
	deviceCookie time.Duration
}

// checkResult converts a record to its public form with roles and attributes.
func (rs *responder) checkResult(r fsm.SessionRecord, m session.ResponseMeta) session.CheckResult {
	now := rs.core.NowMS()
	expired := groupsExpired(r, now)
	if expired {
		r.Info.Groups = nil
	}
	return session.CheckResult{
		Session: toSession(rs.core, r, now), UserInfo: r.Info, DisplayName: r.DisplayName, GroupsExpired: expired,
		At: rs.core.WallTime(now), Roles: slices.Clone(r.Roles), Rotate: r.Rotate, Attributes: rs.attributesOf(r),
		ResponseMeta: m,
	}
}

// checkResultWithSealed is like checkResult, but adds the decrypted sealed attributes if openSealed is set.
func (rs *responder) checkResultWithSealed(
	r fsm.SessionRecord, m session.ResponseMeta, openSealed bool,
) (session.CheckResult, error) {
	c := rs.checkResult(r, m)
	if !openSealed || r.AttributesLocal || len(c.Attributes) == len(r.Attributes) {
		return c, nil
	}
	var err error
	c.Sealed, err = rs.sealing.OpenAttributes(r.ID, r.Attributes)
	return c, err
}

// resultOfWrite is checkResultWithSealed after a write. Errors: those of errAfterWrite.
func (rs *responder) resultOfWrite(
	r fsm.SessionRecord, m session.ResponseMeta, openSealed bool,
) (session.CheckResult, error) {
	c, err := rs.checkResultWithSealed(r, m, openSealed)
	return c, errAfterWrite(err)
}

// errAfterWrite turns a failure to respond to an applied write into CodeOutcomeUnknown, because every other code says
// that nothing has changed. err may be nil.
func errAfterWrite(err error) error {
	cause, ok := errors.AsType[*session.Error](err)
	if !ok {
		return err
	}
	unknown := *cause
	unknown.Code = session.CodeOutcomeUnknown
	unknown.Message = "the write was applied, but its response failed: " + cause.Message
	return &unknown
}

// issuedSession builds the response that reveals a key.
func (rs *responder) issuedSession(key session.Key, r fsm.SessionRecord, index uint64) (session.IssuedSession, error) {
	now := rs.core.NowMS()
	key = key.WithSessionNumber(r.Number)
	issued := session.IssuedSession{
		Key: key, Session: toSession(rs.core, r, now), Attributes: rs.attributesOf(r),
		ResponseMeta:   rs.core.ResponseMetaForWrite(index),
		CookieLifetime: rememberedCookieLifetime(r, now),
	}
	if r.DeviceBound {
		issued.CookieLifetime = rs.deviceCookie
		return issued, nil
	}
	if p, known := rs.fsm.Policy(r.Policy); !known || p.DeviceBound == session.DeviceOff || r.Permanent {
		return issued, nil
	}
	var err error
	issued.Registration, err = registrationChallenge(key, r.ID, core.Time(now))
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("issue key", err)
	}
	return issued, nil
}

// attributesOf returns a session's attributes, local or replicated, except sealed and reserved ones.
func (rs *responder) attributesOf(r fsm.SessionRecord) session.Attributes {
	if r.AttributesLocal {
		return rs.local.get(r.ID)
	}
	return plainAttributes(r.Attributes)
}

// toSession converts a record to its public form at nowMS.
func toSession(c *core.Core, r fsm.SessionRecord, nowMS int64) session.Session {
	if r.Application == "" && username.IsAnonymousOwner(r.User) {
		r.User, r.Anonymous = "", true
	}
	return session.Session{
		ID: r.ID, Number: r.Number, User: r.User, Policy: r.Policy,
		CreatedAt: c.WallTime(r.CreatedMS), LastUsedAt: c.WallTime(r.LastUseMS), ExpiresAt: expiresAt(c, r),
		IdleTimeout: core.Milliseconds(r.IdleMS), Permanent: r.Permanent, Prompt: isInPromptPeriod(r, nowMS),
		ClientAddress: r.Address, UserAgent: r.UserAgent, AttributesVersion: r.AttributesVersion,
		AuthTime: c.WallTime(r.AuthMS), Methods: slices.Clone(r.Methods), Reserved: reservedAttributes(r.Attributes),
		Application: r.Application, Anonymous: r.Anonymous, Label: r.Label, Parent: r.Parent,
		DeviceBound: r.DeviceBound, Audience: r.Audience, SecondFactor: r.SecondFactor,
	}
}

func groupsExpired(r fsm.SessionRecord, nowMS int64) bool {
	return r.GroupsExpiryMS != 0 && nowMS >= r.GroupsExpiryMS
}

// expiresAt returns the earliest guaranteed expiry of r, or the zero time if it has none.
func expiresAt(c *core.Core, r fsm.SessionRecord) time.Time {
	end := r.AbsoluteExpiryMS
	sooner := func(at int64) {
		if end == 0 || at < end {
			end = at
		}
	}
	if r.IdleMS != 0 {
		sooner(r.LastUseMS + r.IdleMS)
	}
	if r.InactivityMS != 0 {
		sooner(r.LastActivityMS + r.InactivityMS + session.PromptPeriod.Milliseconds())
	}
	if end == 0 {
		return time.Time{}
	}
	return c.WallTime(end)
}

// isInPromptPeriod reports whether a session is in the last PromptPeriod before its inactivity timeout.
func isInPromptPeriod(r fsm.SessionRecord, nowMS int64) bool {
	return r.InactivityMS != 0 && nowMS >= r.LastActivityMS+r.InactivityMS+r.WindowMS
}
