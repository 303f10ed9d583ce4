package service

import (
	"context"
	"slices"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// revokeBatch is how many sessions one command of a revoke by filter ends.
	revokeBatch = fsm.MaxRevokeIDs
	// revokesAtOnce is how many such commands are under way at once: enough to fill log entries, few enough to leave room
	// for others.
	revokesAtOnce = 32
	// revokePageSize is how many sessions are looked at between two short locks.
	revokePageSize = session.MaxPageSize
)

// RevokeSessions implements session.Sessions: it fixes the ids at one read index, ends them in batches, and answers
// when all are ended.
func (s *Service) RevokeSessions(ctx context.Context, c session.Call, f session.Filter) (session.Revoked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = session.Linearizable, ""
	p, err := s.listing(ctx, c, &f)
	if err != nil {
		return session.Revoked{}, err
	}
	if err := s.useCaller(ctx, p); err != nil {
		return session.Revoked{}, err
	}
	ids, own, err := s.selectIDs(ctx, f, p.record.ID, func(fsm.Record) bool { return true })
	if err != nil {
		return session.Revoked{}, err
	}
	return s.revokeIDs(ctx, p, ids, own, s.core.ReadMeta(c, p.point))
}

// revokeIDs ends sessions in batches, and the caller's own when all others have ended.
func (s *Service) revokeIDs(
	ctx context.Context,
	p *principal,
	ids []session.ID,
	own bool,
	meta session.Meta,
) (session.Revoked, error) {
	r := &revocation{service: s, authority: p.authority(true, fsmpb.Role_ROLE_ADMIN), done: session.Revoked{Meta: meta}}
	for part := range slices.Chunk(ids, revokeBatch) {
		r.start(ctx, part)
	}
	if err := r.wait(); err != nil {
		return session.Revoked{}, session.ErrPartlyRevoked(err, r.done.Count)
	}
	if own {
		r.start(ctx, []session.ID{p.record.ID}) // last: the others need the authority of its key
		if err := r.wait(); err != nil {
			return session.Revoked{}, session.ErrPartlyRevoked(err, r.done.Count)
		}
	}
	r.done.Node = s.config.Owner
	return r.done, nil
}

// revokeNumbers ends those of a user's sessions that are named by their numbers, permanent or not.
func (s *Service) revokeNumbers(
	ctx context.Context,
	p *principal,
	user string,
	which session.UserSessions,
) (session.Revoked, error) {
	named, err := which.Named()
	if err != nil {
		return session.Revoked{}, err
	}
	if err := p.mayList(session.Filter{User: user}); err != nil {
		return session.Revoked{}, err
	}
	var ids []session.ID
	own := false
	for _, permanent := range []bool{false, true} {
		part, ownPart, err := s.selectIDs(
			ctx, session.Filter{User: user, Permanent: permanent}, p.record.ID,
			func(r fsm.Record) bool { return named[r.Number] },
		)
		if err != nil {
			return session.Revoked{}, err
		}
		ids, own = append(ids, part...), own || ownPart
	}
	return s.revokeIDs(ctx, p, ids, own, s.core.WriteMeta(p.point.Index))
}

// selectIDs collects what f selects, and also agrees to, among the sessions that exist now, the caller's own apart.
func (s *Service) selectIDs(
	ctx context.Context,
	f session.Filter,
	caller session.ID,
	also func(fsm.Record) bool,
) (ids []session.ID, own bool, err error) {
	last, after, done := s.fsm.LastSeq(), uint64(0), false
	list := s.listerFor(f, false)
	for !done {
		if ctx.Err() != nil {
			return nil, false, &session.Error{
				Code:    session.CodeUnavailable,
				Message: "the list took longer than the request timeout; nothing was ended; use a narrower filter",
			}
		}
		var part []fsm.Record
		part, after, done = list(f, after, last, revokePageSize, scanBudget)
		for _, r := range part {
			if !also(r) {
				continue
			}
			if r.ID == caller {
				own = true
			} else {
				ids = append(ids, r.ID)
			}
		}
	}
	return ids, own, nil
}

// revocation ends many sessions by several commands at once.
type revocation struct {
	service   *Service
	authority *fsmpb.Caller

	places chan struct{}
	work   sync.WaitGroup
	mu     sync.Mutex
	done   session.Revoked
	index  uint64
	err    error // the worst one
}

// start ends a part, on its own goroutine, unless another part has failed. It blocks while too many are under way.
func (r *revocation) start(ctx context.Context, part []session.ID) {
	if r.places == nil {
		r.places = make(chan struct{}, revokesAtOnce)
	}
	r.places <- struct{}{}
	r.mu.Lock()
	failed := r.err != nil
	r.mu.Unlock()
	if failed {
		<-r.places
		return
	}
	r.work.Go(func() {
		defer func() { <-r.places }()
		r.end(ctx, part)
	})
}

func (r *revocation) end(ctx context.Context, part []session.ID) {
	ids := make([][]byte, len(part))
	for i := range part {
		ids[i] = part[i][:]
	}
	result, index, err := r.service.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSessions{
		RevokeSessions: &fsmpb.RevokeSessions{Ids: ids, Caller: r.authority},
	}})
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.err = worse(r.err, err)
		return
	}
	r.done.Count += int(result.GetCount())
	if index > r.index {
		r.index, r.done.Meta = index, r.service.core.WriteMeta(index)
	}
}

// wait returns when all parts are ended, or the worst error.
func (r *revocation) wait() error {
	r.work.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// RevokeSession implements session.Sessions.
func (s *Service) RevokeSession(ctx context.Context, c session.Call, id session.ID) (session.Meta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticateAs(ctx, c, session.Roles()...)
	if err != nil {
		return session.Meta{}, err
	}
	return s.write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{
		Id: id[:], Caller: p.authority(true, fsmpb.Role_ROLE_ADMIN),
	}}})
}

// RevokeUserSessions implements session.Sessions.
func (s *Service) RevokeUserSessions(
	ctx context.Context,
	c session.Call,
	user string,
	which session.UserSessions,
) (session.Revoked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	name, err := session.FoldOwner(user)
	if err != nil {
		return session.Revoked{}, err
	}
	p, err := s.authenticateAs(ctx, c, session.Roles()...)
	if err != nil {
		return session.Revoked{}, err
	}
	if len(which.Numbers) > 0 {
		return s.revokeNumbers(ctx, p, name, which)
	}
	if s.unrecorded(p, name) {
		return session.Revoked{Meta: s.core.WriteMeta(p.point.Index)}, nil
	}
	revoke := &fsmpb.RevokeUserSessions{
		User:      name,
		Caller:    p.authority(true, fsmpb.Role_ROLE_ADMIN),
		Permanent: which.Permanent,
	}
	if which.ExceptCurrent {
		if revoke.ExceptId, err = s.currentID(ctx, p, name); err != nil {
			return session.Revoked{}, err
		}
	}
	result, index, err := s.core.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_RevokeUserSessions{RevokeUserSessions: revoke}},
	)
	if err != nil {
		return session.Revoked{}, err
	}
	return session.Revoked{Count: int(result.GetCount()), Meta: s.core.WriteMeta(index)}, nil
}

// currentID finds the session that "except=current" means: the caller's own, or the one that it presents.
func (s *Service) currentID(ctx context.Context, p *principal, user string) ([]byte, error) {
	current := p.record
	if subject := p.call.Subject; subject != nil {
		if !p.has(session.RoleService, session.RoleAdmin) {
			return nil, session.ErrMayNotPresent()
		}
		record, ok, err := s.open(ctx, p.call, *subject, p.spent.subject)
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, session.ErrSubject()
		}
		current = record
	}
	if current.ID.IsZero() || current.User != user {
		return nil, session.ErrNotCurrent()
	}
	return slices.Clone(current.ID[:]), nil
}
