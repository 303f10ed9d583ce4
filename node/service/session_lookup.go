package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// keyOfCall selects one of the two keys that a call can carry.
type keyOfCall uint8

const (
	callerKey  keyOfCall = iota // Call.Key
	subjectKey                  // Call.Subject, which a service presents
)

// targetKeyOf selects the key of the session that c acts on.
func targetKeyOf(c contract.Call) keyOfCall {
	if c.Subject != nil {
		return subjectKey
	}
	return callerKey
}

func (k keyOfCall) presentedIn(c contract.Call) session.PresentedKey {
	if k == subjectKey {
		return *c.Subject
	}
	return session.PresentedKey{Key: c.Key, Address: c.Address}
}

// isValidAt reports whether the session's key is valid as the caller's own key where c arrived.
func isValidAt(c contract.Call, r fsm.SessionRecord) bool {
	return r.Audience == c.Audience && contract.ScopesOfAudience(r.Audience).Has(contract.ScopeSession)
}

// admitKey reports whether c may use the session r, to which one of its keys belongs. If not, the key is treated as
// unknown. A service presents the keys of its users wherever they logged in, except those of the console and of
// applications. CodeForbidden: the service may not act under the session's policy.
func (s *Service) admitKey(c contract.Call, which keyOfCall, r fsm.SessionRecord) (bool, error) {
	switch {
	case which == callerKey:
		return isValidAt(c, r), nil
	case r.Audience == session.AudienceConsole || r.Audience == session.AudienceRedis:
		return false, nil
	case !c.Operator && !s.fsm.MayActUnderPolicy(c.Key.Hash(), r.Policy):
		if _, isActive := s.sessionByKey(c.Key); !isActive { // it has ended since it was authenticated
			return false, session.ErrUnauthenticated()
		}
		return false, contract.ErrServicePolicyForbidden(r.Policy)
	}
	return true, nil
}

// sessionByKey finds a key's active session in local state, whatever its audience; see admitKey. It finds none if the
// session number embedded in the key belongs to another session, or if the key itself has expired. It checks that
// expiry here because the state machine's clock may lag while nothing is written.
func (s *Service) sessionByKey(k session.Key) (fsm.SessionRecord, bool) {
	r, found := s.fsm.SessionByKey(k.Hash())
	if !found || !k.MatchesSessionNumber(r.Number) || r.KeyExpiryMS != 0 && r.KeyExpiryMS <= s.core.NowMS() {
		return fsm.SessionRecord{}, false
	}
	return r, true
}

// sessionBySupersededKey finds the active session of a rotated key whose grace period is over.
func (s *Service) sessionBySupersededKey(k session.Key) (fsm.SessionRecord, bool) {
	r, found := s.fsm.SessionBySupersededKey(k.Hash())
	return r, found && k.MatchesSessionNumber(r.Number)
}

// admitTargetKey applies admitKey and the check of the session number to the key of the session that c acts on, which
// is about to be sent to the log. The state machine cannot make these checks, because it sees only the key's hash. A
// key or a service's policy that is unknown to this node may just have been added on another one.
func (s *Service) admitTargetKey(ctx context.Context, c contract.Call) (bool, error) {
	which := targetKeyOf(c)
	k := which.presentedIn(c).Key
	if r, found := s.sessionByActiveOrSupersededKey(k); found {
		if admitted, _ := s.admitKey(c, which, r); admitted {
			return true, nil
		}
	}
	if _, err := s.core.AwaitReadConsistency(ctx, contract.Call{}); err != nil {
		return false, contract.AsError("read", err)
	}
	if r, found := s.sessionByActiveOrSupersededKey(k); found {
		return s.admitKey(c, which, r)
	}
	return !k.HasSessionNumber(), nil
}

func (s *Service) sessionByActiveOrSupersededKey(k session.Key) (fsm.SessionRecord, bool) {
	if r, active := s.sessionByKey(k); active {
		return r, true
	}
	return s.sessionBySupersededKey(k)
}
