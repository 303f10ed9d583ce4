package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// sessionOf finds a key's active session in local state. It finds none if the key embeds another session's number or
// the key itself has expired; the state machine's clock may lag while nothing is written.
func (s *Service) sessionOf(k session.Key) (fsm.Record, bool) {
	r, found := matchingKey(k)(s.fsm.SessionByKey(k.Hash()))
	if r.KeyExpiryMS != 0 && r.KeyExpiryMS <= s.core.NowMS() {
		return fsm.Record{}, false
	}
	return r, found
}

// sessionOfSupersededKey finds the active session of a rotated key whose grace period is over.
func (s *Service) sessionOfSupersededKey(k session.Key) (fsm.Record, bool) {
	return matchingKey(k)(s.fsm.SessionBySupersededKey(k.Hash()))
}

// matchingKey filters the result of every lookup of a presented key. It treats an application key as unknown: only
// OpenKeyspace accepts those.
func matchingKey(k session.Key) func(fsm.Record, bool) (fsm.Record, bool) {
	return func(r fsm.Record, found bool) (fsm.Record, bool) {
		if !found || r.ApplicationKey || !k.MatchesNumber(r.Number) {
			return fsm.Record{}, false
		}
		return r, true
	}
}

// keyMatchesSession applies the rules of matchingKey to a key that enters the log without a lookup, because the state
// machine sees only its hash. A key unknown to this node may just have been issued on another one.
func (s *Service) keyMatchesSession(ctx context.Context, k session.Key) (bool, error) {
	if s.knowsKey(k) {
		return true, nil
	}
	if _, err := s.core.Read(ctx, session.Call{}); err != nil {
		return false, session.AsError("read", err)
	}
	if k.HasSessionNumber() {
		return s.knowsKey(k), nil
	}
	r, _ := s.fsm.SessionByKey(k.Hash())
	return !r.ApplicationKey, nil
}

func (s *Service) knowsKey(k session.Key) bool {
	_, active := s.sessionOf(k)
	_, superseded := s.sessionOfSupersededKey(k)
	return active || superseded
}
