package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// sessionByKey finds a key's active session in local state. It finds none if the session number embedded in the key
// belongs to another session, or if the key itself has expired. It checks that expiry here because the state machine's
// clock may lag while nothing is written.
func (s *Service) sessionByKey(k session.Key) (fsm.SessionRecord, bool) {
	r, found := presentedKeyLookupFilter(k)(s.fsm.SessionByKey(k.Hash()))
	if r.KeyExpiryMS != 0 && r.KeyExpiryMS <= s.core.NowMS() {
		return fsm.SessionRecord{}, false
	}
	return r, found
}

// sessionBySupersededKey finds the active session of a rotated key whose grace period is over.
func (s *Service) sessionBySupersededKey(k session.Key) (fsm.SessionRecord, bool) {
	return presentedKeyLookupFilter(k)(s.fsm.SessionBySupersededKey(k.Hash()))
}

// presentedKeyLookupFilter returns the filter to apply to the result of every lookup of the client-supplied key k. The
// filter treats a Redis application's key as unknown, because only OpenKeyspace accepts those.
func presentedKeyLookupFilter(k session.Key) func(fsm.SessionRecord, bool) (fsm.SessionRecord, bool) {
	return func(r fsm.SessionRecord, found bool) (fsm.SessionRecord, bool) {
		if !found || r.ApplicationKey || !k.MatchesSessionNumber(r.Number) {
			return fsm.SessionRecord{}, false
		}
		return r, true
	}
}

// keyMatchesSession applies the checks of presentedKeyLookupFilter to a key that is about to be sent to the log without
// a lookup. The state machine cannot make them, because it sees only the key's hash. A key unknown to this node may
// just have been issued on another one.
func (s *Service) keyMatchesSession(ctx context.Context, k session.Key) (bool, error) {
	if s.isActiveOrSupersededKey(k) {
		return true, nil
	}
	if _, err := s.core.AwaitReadConsistency(ctx, session.Call{}); err != nil {
		return false, session.AsError("read", err)
	}
	if k.HasSessionNumber() {
		return s.isActiveOrSupersededKey(k), nil
	}
	r, _ := s.fsm.SessionByKey(k.Hash())
	return !r.ApplicationKey, nil
}

func (s *Service) isActiveOrSupersededKey(k session.Key) bool {
	_, active := s.sessionByKey(k)
	_, superseded := s.sessionBySupersededKey(k)
	return active || superseded
}
