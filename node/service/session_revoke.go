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
	// revokeBatch is the number of sessions per command of a revocation by filter.
	revokeBatch = fsm.MaxRevokeIDs
	// maxConcurrentRevokes is high enough to fill log entries and low enough to leave capacity for other writes.
	maxConcurrentRevokes = 32
	// revokePageSize is the number of sessions collected per lock acquisition.
	revokePageSize = session.MaxPageSize
)

// RevokeSessions revokes exactly the sessions that ListSessions would return for f at one read index, with the same
// permissions. It revokes in batches and returns their count when all are done. A failure after the first batch is
// reported by session.ErrPartlyRevoked.
func (s *Service) RevokeSessions(ctx context.Context, c session.Call, f session.Filter) (session.Revoked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = session.Linearizable, ""
	p, err := s.authorizeList(ctx, c, &f)
	if err != nil {
		return session.Revoked{}, err
	}
	if err := s.touchCaller(ctx, p); err != nil {
		return session.Revoked{}, err
	}
	ids, own, err := s.selectIDs(ctx, f, p.record.ID, func(fsm.Record) bool { return true })
	if err != nil {
		return session.Revoked{}, err
	}
	return s.revokeIDs(ctx, p, ids, own, s.core.ReadMeta(c, p.point))
}

// revokeIDs revokes sessions in batches, the caller's own last.
func (s *Service) revokeIDs(
	ctx context.Context,
	p *principal,
	ids []session.ID,
	own bool,
	meta session.Meta,
) (session.Revoked, error) {
	r := &revocation{service: s, caller: p.logCaller(true, fsmpb.Role_ROLE_ADMIN), done: session.Revoked{Meta: meta}}
	for part := range slices.Chunk(ids, revokeBatch) {
		r.start(ctx, part)
	}
	if err := r.wait(); err != nil {
		return session.Revoked{}, session.ErrPartlyRevoked(err, r.done.Count)
	}
	if own {
		r.start(ctx, []session.ID{p.record.ID}) // last: its key authorizes the other batches
		if err := r.wait(); err != nil {
			return session.Revoked{}, session.ErrPartlyRevoked(err, r.done.Count)
		}
	}
	r.done.Node = s.config.Owner
	return r.done, nil
}

// revokeNumbers revokes a user's sessions by number, permanent or not.
func (s *Service) revokeNumbers(
	ctx context.Context,
	p *principal,
	user string,
	which session.UserSessions,
) (session.Revoked, error) {
	named, err := which.NumberSet()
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

// selectIDs returns the existing sessions that satisfy f and match. The caller's own session is reported separately.
func (s *Service) selectIDs(
	ctx context.Context,
	f session.Filter,
	caller session.ID,
	match func(fsm.Record) bool,
) (ids []session.ID, own bool, err error) {
	last, after, done := s.fsm.LastSeq(), uint64(0), false
	list := s.listerFor(f, false)
	for !done {
		if ctx.Err() != nil {
			return nil, false, &session.Error{
				Code:    session.CodeUnavailable,
				Message: "listing the sessions exceeded the request timeout; nothing was revoked; use a narrower filter",
			}
		}
		var part []fsm.Record
		part, after, done = list(f, after, last, revokePageSize, scanBudget)
		for _, r := range part {
			if !match(r) {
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

// revocation revokes many sessions with concurrent commands.
type revocation struct {
	service *Service
	caller  *fsmpb.Caller

	slots chan struct{}
	work  sync.WaitGroup
	mu    sync.Mutex
	done  session.Revoked
	index uint64
	err   error // the worst so far
}

// start revokes a batch in a new goroutine, unless another batch has failed. It blocks while too many are in flight.
func (r *revocation) start(ctx context.Context, part []session.ID) {
	if r.slots == nil {
		r.slots = make(chan struct{}, maxConcurrentRevokes)
	}
	r.slots <- struct{}{}
	r.mu.Lock()
	failed := r.err != nil
	r.mu.Unlock()
	if failed {
		<-r.slots
		return
	}
	r.work.Go(func() {
		defer func() { <-r.slots }()
		r.revokeBatch(ctx, part)
	})
}

func (r *revocation) revokeBatch(ctx context.Context, part []session.ID) {
	ids := make([][]byte, len(part))
	for i := range part {
		ids[i] = part[i][:]
	}
	result, index, err := r.service.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSessions{
		RevokeSessions: &fsmpb.RevokeSessions{Ids: ids, Caller: r.caller},
	}})
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.err = worseError(r.err, err)
		return
	}
	r.done.Count += int(result.GetCount())
	if index > r.index {
		r.index, r.done.Meta = index, r.service.core.WriteMeta(index)
	}
}

// wait waits for all batches and returns the worst error.
func (r *revocation) wait() error {
	r.work.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// RevokeSession revokes a session by id. It is for the session's user and admins; for other callers the session does
// not exist (CodeNotFound).
func (s *Service) RevokeSession(ctx context.Context, c session.Call, id session.ID) (session.Meta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticateAs(ctx, c, session.Roles()...)
	if err != nil {
		return session.Meta{}, err
	}
	return s.write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{
		Id: id[:], Caller: p.logCaller(true, fsmpb.Role_ROLE_ADMIN),
	}}})
}

// RevokeUserSessions revokes all non-permanent or all permanent sessions of a user in one log entry, or the sessions in
// which.Numbers. It returns their count. It is for that user and admins.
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
	if s.isExternalWithoutRecord(p, name) {
		return session.Revoked{Meta: s.core.WriteMeta(p.point.Index)}, nil
	}
	revoke := &fsmpb.RevokeUserSessions{
		User:      name,
		Caller:    p.logCaller(true, fsmpb.Role_ROLE_ADMIN),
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

// currentID returns the session that "except=current" refers to: the caller's own, or the one that it presents.
func (s *Service) currentID(ctx context.Context, p *principal, user string) ([]byte, error) {
	current := p.record
	if subject := p.call.Subject; subject != nil {
		if !p.hasAnyRole(session.RoleService, session.RoleAdmin) {
			return nil, session.ErrMayNotPresent()
		}
		record, ok, err := s.resolveKey(ctx, p.call, *subject, p.superseded.subject)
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
