package access

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// Target is the session that a call acts on: the caller's own, or the one that a service presents.
type Target struct {
	caller    *Principal
	record    *fsm.SessionRecord // read-only: it may alias the caller's
	presented session.PresentedKey
	byService bool
}

// ResolveTarget finds the session that the call acts on. If a service presents a user's key, it also touches the
// service's own session, unless the read is local.
func (a *Authorizer) ResolveTarget(ctx context.Context, c contract.Call) (*Target, error) {
	p, err := a.Authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	if c.Subject == nil {
		if p.verified != nil {
			return nil, session.Invalid("Credentials", "do not create a session; log in first")
		}
		if c.Operator {
			return nil, session.Invalid("Hydrastore-Session", "the operator has no session; present a user's key")
		}
		own := session.PresentedKey{Key: c.Key, Address: c.Address, UserAgent: c.UserAgent}
		return &Target{caller: p, record: &p.record, presented: own}, nil
	}
	record, err := a.TargetSession(ctx, p)
	if err != nil {
		return nil, err
	}
	if err := a.TouchCallerIfUse(ctx, p); err != nil {
		return nil, err
	}
	return &Target{caller: p, record: &record, presented: *c.Subject, byService: true}, nil
}

// MayReadSealed reports whether the caller may read sealed attributes. Only the session's bearer and services may.
func (t *Target) MayReadSealed() bool {
	return !t.byService || t.caller.isService()
}

// ServiceCaller returns the identity of the service that presents a user's key, or nil if the caller acts on its own
// session.
func (t *Target) ServiceCaller() *fsmpb.Caller {
	if !t.byService {
		return nil
	}
	return t.caller.Caller(contract.ScopeActForUsers)
}

// WriteTarget is the target session of a write, in the form that commands use.
type WriteTarget struct {
	KeyHash, Address []byte
	Caller           *fsmpb.Caller // nil = the bearer itself
	Validated        bool          // the key was valid on arrival, as far as this node knew
	MayReadSealed    bool          // the caller may read the sealed attributes
}

// ResolveWriteTarget determines the target session and the caller of a write. The state machine validates both.
func (a *Authorizer) ResolveWriteTarget(ctx context.Context, c contract.Call) (to WriteTarget, err error) {
	presented := c.Subject
	if presented == nil {
		if c.Key.IsZero() {
			return to, ErrKeyMissing()
		}
		presented = &session.PresentedKey{Key: c.Key, Address: c.Address}
	}
	if c.Subject != nil {
		_, _ = a.keys.find(*presented) // only to count an address mismatch; the state machine validates the key
	}
	hash := presented.Key.Hash()
	to.KeyHash, to.Address = hash[:], core.EncodeAddress(presented.Address)
	p, err := a.AuthorizeWrite(ctx, c, contract.ScopeSession)
	if err != nil {
		return to, err
	}
	to.Validated = !p.superseded.Target(c)
	switch {
	case p.Has(contract.ScopeActForUsers): // also for a service's own session
		to.Caller = p.Caller(contract.ScopeActForUsers)
	case c.Subject != nil:
		return to, ErrOtherKeyForbidden()
	}
	known, err := a.keys.AdmitTarget(ctx, c)
	if err == nil && !known {
		err = session.ErrUnauthenticated() // same error as the state machine returns for an unknown key
	}
	to.MayReadSealed = c.Subject == nil || p.isService()
	return to, err
}

// TargetSession returns the session that p's call acts on: the one that it presents, or else the caller's own, which
// may be zero. It touches nothing.
func (a *Authorizer) TargetSession(ctx context.Context, p *Principal) (fsm.SessionRecord, error) {
	if p.call.Subject == nil {
		return p.record, nil
	}
	if !p.Has(contract.ScopeActForUsers) {
		return fsm.SessionRecord{}, ErrOtherKeyForbidden()
	}
	record, ok, err := a.keys.resolve(ctx, p.call, subjectKey, p.superseded.subject)
	if err != nil {
		return fsm.SessionRecord{}, err
	}
	if !ok {
		return fsm.SessionRecord{}, ErrPresentedKeyInvalid()
	}
	return record, nil
}

// Caller returns the authenticated sender of the call.
func (t *Target) Caller() *Principal { return t.caller }

// Session returns the session, which must not be modified.
func (t *Target) Session() *fsm.SessionRecord { return t.record }

// Presented returns the session's key, with the address and the user agent of its client.
func (t *Target) Presented() session.PresentedKey { return t.presented }

// ByService reports whether a service or an admin presents the key, instead of its bearer.
func (t *Target) ByService() bool { return t.byService }
