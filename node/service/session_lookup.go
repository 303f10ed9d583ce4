package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// sessionByKey finds a key's active session in local state. It finds none if the key embeds another session's number or
// the key itself has expired; the state machine's clock may lag while nothing is written.
func (s *Service) sessionByKey(k session.Key) (fsm.Record, bool) {
	r, found := keyMatchFilter(k)(s.fsm.SessionByKey(k.Hash()))
	if r.KeyExpiryMS != 0 && r.KeyExpiryMS <= s.core.NowMS() {
		return fsm.Record{}, false
	}
	return r, found
}

// sessionBySupersededKey finds the active session of a rotated key whose grace period is over.
func (s *Service) sessionBySupersededKey(k session.Key) (fsm.Record, bool) {
	return keyMatchFilter(k)(s.fsm.SessionBySupersededKey(k.Hash()))
}

// keyMatchFilter filters the result of every lookup of a presented key. It treats an application key as unknown: only
// OpenKeyspace accepts those.
func keyMatchFilter(k session.Key) func(fsm.Record, bool) (fsm.Record, bool) {
	return func(r fsm.Record, found bool) (fsm.Record, bool) {
		if !found || r.ApplicationKey || !k.MatchesSessionNumber(r.Number) {
			return fsm.Record{}, false
		}
		return r, true
	}
}

// keyMatchesSession applies the rules of keyMatchFilter to a key that enters the log without a lookup, because the
// state machine sees only its hash. A key unknown to this node may just have been issued on another one.
func (s *Service) keyMatchesSession(ctx context.Context, k session.Key) (bool, error) {
	if s.knowsKey(k) {
		return true, nil
	}
	if _, err := s.core.AwaitRead(ctx, session.Call{}); err != nil {
		return false, session.AsError("read", err)
	}
	if k.HasSessionNumber() {
		return s.knowsKey(k), nil
	}
	r, _ := s.fsm.SessionByKey(k.Hash())
	return !r.ApplicationKey, nil
}

func (s *Service) knowsKey(k session.Key) bool {
	_, active := s.sessionByKey(k)
	_, superseded := s.sessionBySupersededKey(k)
	return active || superseded
}
