package service

import (
	"context"
	"slices"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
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

// RevokeSessions revokes exactly the sessions that ListSessions would return for f at one read index. Those of other
// users require contract.ScopeRevoke. It revokes in batches and returns their count when all are done. A failure after
// the first batch is reported by errPartlyRevoked.
func (s *Service) RevokeSessions(ctx context.Context, c contract.Call, f session.Filter) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	p, err := s.authenticateWithFilter(ctx, c, &f)
	if err == nil {
		err = p.requireForUser(f.User, contract.ScopeRevokeOwn, contract.ScopeRevoke)
	}
	if err != nil {
		return session.RevokeResult{}, err
	}
	if err := s.touchCallerSession(ctx, p); err != nil {
		return session.RevokeResult{}, err
	}
	ids, own, err := s.selectSessionIDs(ctx, f, p.record.ID, func(fsm.SessionRecord) bool { return true })
	if err != nil {
		return session.RevokeResult{}, err
	}
	return s.revokeByIDs(ctx, p, ids, own, s.core.ResponseMetaForRead(c, p.point))
}

// revokeByIDs revokes sessions in batches, the caller's own last.
func (s *Service) revokeByIDs(
	ctx context.Context,
	p *principal,
	ids []session.ID,
	own bool,
	meta session.ResponseMeta,
) (session.RevokeResult, error) {
	r := &bulkRevocation{
		service: s, caller: p.toCallerOrOwnerProto(contract.ScopeRevoke), done: session.RevokeResult{ResponseMeta: meta},
	}
	for part := range slices.Chunk(ids, revokeBatch) {
		r.startBatch(ctx, part)
	}
	if err := r.wait(); err != nil {
		return session.RevokeResult{}, errPartlyRevoked(err, r.done.Count)
	}
	if own {
		r.startBatch(ctx, []session.ID{p.record.ID}) // last: its key authorizes the other batches
		if err := r.wait(); err != nil {
			return session.RevokeResult{}, errPartlyRevoked(err, r.done.Count)
		}
	}
	r.done.Node = s.config.Owner
	return r.done, nil
}

// revokeBySessionNumbers revokes a user's sessions by number, permanent or not.
func (s *Service) revokeBySessionNumbers(
	ctx context.Context,
	p *principal,
	user string,
	which session.UserSessionFilter,
) (session.RevokeResult, error) {
	named, err := contract.SessionNumberSet(which)
	if err != nil {
		return session.RevokeResult{}, err
	}
	if err := p.requireForUser(user, contract.ScopeRevokeOwn, contract.ScopeRevoke); err != nil {
		return session.RevokeResult{}, err
	}
	var ids []session.ID
	own := false
	for _, permanent := range []bool{false, true} {
		part, ownPart, err := s.selectSessionIDs(
			ctx, session.Filter{User: user, Permanent: permanent}, p.record.ID,
			func(r fsm.SessionRecord) bool { return named[r.Number] && p.reaches(r) },
		)
		if err != nil {
			return session.RevokeResult{}, err
		}
		ids, own = append(ids, part...), own || ownPart
	}
	return s.revokeByIDs(ctx, p, ids, own, s.core.ResponseMetaForWrite(p.point.Index))
}

// selectSessionIDs returns the ids of the existing sessions that pass both the filter f and the function match. The
// caller's own session is returned separately.
func (s *Service) selectSessionIDs(
	ctx context.Context,
	f session.Filter,
	caller session.ID,
	match func(fsm.SessionRecord) bool,
) (ids []session.ID, own bool, err error) {
	last, after, done := s.fsm.LastSessionSeq(), uint64(0), false
	list := s.selectSessionListFunc(f, false)
	for !done {
		if ctx.Err() != nil {
			return nil, false, &session.Error{
				Code:    session.CodeUnavailable,
				Message: "listing the sessions exceeded the request timeout; nothing was revoked; use a narrower filter",
			}
		}
		var part []fsm.SessionRecord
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

// bulkRevocation revokes many sessions with concurrent commands.
type bulkRevocation struct {
	service *Service
	caller  *fsmpb.Caller

	slots chan struct{}
	work  sync.WaitGroup
	mu    sync.Mutex
	done  session.RevokeResult
	index uint64
	err   error // the worst so far
}

// startBatch revokes a batch in a new goroutine, unless another batch has failed. It blocks while too many are in
// flight.
func (r *bulkRevocation) startBatch(ctx context.Context, part []session.ID) {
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

func (r *bulkRevocation) revokeBatch(ctx context.Context, batch []session.ID) {
	ids := make([][]byte, len(batch))
	for i := range batch {
		ids[i] = batch[i][:]
	}
	result, index, err := r.service.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSessions{
		RevokeSessions: &fsmpb.RevokeSessions{Ids: ids, Caller: r.caller},
	}})
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.err = moreSevereError(r.err, err)
		return
	}
	r.done.Count += int(result.GetCount())
	if index > r.index {
		r.index, r.done.ResponseMeta = index, r.service.core.ResponseMetaForWrite(index)
	}
}

// wait waits for all batches and returns the worst error.
func (r *bulkRevocation) wait() error {
	r.work.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// RevokeSession revokes a session by id. It is for the session's user and callers with contract.ScopeRevoke; for
// others the session does not exist (CodeNotFound).
func (s *Service) RevokeSession(ctx context.Context, c contract.Call, id session.ID) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticateAs(ctx, c, contract.ScopeRevokeOwn)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	if r, found := s.fsm.SessionByID(id); p.record.Confined && (!found || !p.reaches(r)) {
		return session.ResponseMeta{}, contract.ErrNoSuchSession()
	}
	return s.submitCommand(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{
		Id: id[:], Caller: p.toCallerOrOwnerProto(contract.ScopeRevoke),
	}}})
}

// RevokeUserSessions revokes all non-permanent or all permanent sessions of a user in one log entry, or the sessions in
// which.Numbers. It returns their count. It is for that user and callers with contract.ScopeRevoke.
func (s *Service) RevokeUserSessions(
	ctx context.Context,
	c contract.Call,
	user string,
	which session.UserSessionFilter,
) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	name, err := username.FoldOwner(user)
	if err != nil {
		return session.RevokeResult{}, err
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeRevokeOwn)
	if err != nil {
		return session.RevokeResult{}, err
	}
	if len(which.Numbers) > 0 {
		return s.revokeBySessionNumbers(ctx, p, name, which)
	}
	if p.record.Confined {
		return s.revokeWithinPolicy(ctx, p, name, which)
	}
	if s.isExternalUserWithoutRecord(p, name) {
		return session.RevokeResult{ResponseMeta: s.core.ResponseMetaForWrite(p.point.Index)}, nil
	}
	revoke := &fsmpb.RevokeUserSessions{
		User:      name,
		Caller:    p.toCallerOrOwnerProto(contract.ScopeRevoke),
		Permanent: which.Permanent,
	}
	if which.ExceptCurrent {
		if revoke.ExceptId, err = s.currentSessionID(ctx, p, name); err != nil {
			return session.RevokeResult{}, err
		}
	}
	result, index, err := s.core.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_RevokeUserSessions{RevokeUserSessions: revoke}},
	)
	if err != nil {
		return session.RevokeResult{}, err
	}
	return session.RevokeResult{Count: int(result.GetCount()), ResponseMeta: s.core.ResponseMetaForWrite(index)}, nil
}

// revokeWithinPolicy is RevokeUserSessions for a confined key.
func (s *Service) revokeWithinPolicy(
	ctx context.Context, p *principal, user string, which session.UserSessionFilter,
) (session.RevokeResult, error) {
	if err := p.requireForUser(user, contract.ScopeRevokeOwn, contract.ScopeRevoke); err != nil {
		return session.RevokeResult{}, err
	}
	ids, own, err := s.selectSessionIDs(ctx, session.Filter{User: user, Permanent: which.Permanent}, p.record.ID,
		func(r fsm.SessionRecord) bool {
			// the caller would end with its parent, and its delegated sessions stay with it
			isCurrent := r.ID == p.record.ID || r.ID == p.record.Parent || r.Parent == p.record.ID
			return p.reaches(r) && (!which.ExceptCurrent || !isCurrent)
		})
	if err != nil {
		return session.RevokeResult{}, err
	}
	return s.revokeByIDs(ctx, p, ids, own, s.core.ResponseMetaForWrite(p.point.Index))
}

// currentSessionID returns the session that "except=current" refers to: the caller's own, or the one that it presents.
func (s *Service) currentSessionID(ctx context.Context, p *principal, user string) ([]byte, error) {
	current := p.record
	if p.call.Subject != nil {
		if !p.has(contract.ScopeActForUsers) {
			return nil, errCheckOtherKeyForbidden()
		}
		record, ok, err := s.resolveKey(ctx, p.call, subjectKey, p.superseded.subject)
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, errPresentedKeyInvalid()
		}
		current = record
	}
	if current.ID.IsZero() || current.User != user {
		return nil, errExemptSessionOfOtherUser()
	}
	return slices.Clone(current.ID[:]), nil
}
