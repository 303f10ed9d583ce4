package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// sessionOf finds the living session of a key, as this node knows it. A key that names another session than its own
// opens none, nor does one whose own time is over: the log's clock may stand while nothing is written.
func (s *Service) sessionOf(k session.Key) (fsm.Record, bool) {
	r, found := named(k)(s.fsm.SessionByKey(k.Hash()))
	if r.KeyEndMS != 0 && r.KeyEndMS <= s.core.NowMS() {
		return fsm.Record{}, false
	}
	return r, found
}

// spentSessionOf finds the living session of a key that was rotated and whose grace is over.
func (s *Service) spentSessionOf(k session.Key) (fsm.Record, bool) {
	return named(k)(s.fsm.SessionOfSpentKey(k.Hash()))
}

// named filters the result of every lookup of a presented key. It treats an application's key as unknown: only
// OpenApplication accepts those.
func named(k session.Key) func(fsm.Record, bool) (fsm.Record, bool) {
	return func(r fsm.Record, found bool) (fsm.Record, bool) {
		if !found || r.ApplicationKey || !k.Names(r.Number) {
			return fsm.Record{}, false
		}
		return r, true
	}
}

// namesItsSession applies the rules of named to a key that is about to enter the log without a lookup: apply sees only
// its hash. A key that this node does not know may just have been issued at another node.
func (s *Service) namesItsSession(ctx context.Context, k session.Key) (bool, error) {
	if s.knowsNamed(k) {
		return true, nil
	}
	if _, err := s.core.Read(ctx, session.Call{}); err != nil {
		return false, session.AsError("read", err)
	}
	if k.NamesSession() {
		return s.knowsNamed(k), nil
	}
	r, _ := s.fsm.SessionByKey(k.Hash())
	return !r.ApplicationKey, nil
}

func (s *Service) knowsNamed(k session.Key) bool {
	_, living := s.sessionOf(k)
	_, spent := s.spentSessionOf(k)
	return living || spent
}
