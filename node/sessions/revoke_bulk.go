package sessions

import (
	"context"
	"slices"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/scan"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxConcurrentRevokes is the full batches that a node sends at once, and one that waits. A longer backlog would be
	// shed long before the request's deadline.
	maxConcurrentRevokes = 5
	// maxUserRevokesByID is the number of sessions above which a filter for one user revokes them in one log entry. An
	// application can give a user more sessions than can be revoked by id within the request timeout.
	maxUserRevokesByID = 10_000
	// revokePageSize is the number of sessions collected per lock acquisition.
	revokePageSize = session.MaxPageSize
)

// selectIDs returns the ids of the existing sessions that pass both the filter f and the function match. The caller's
// own session is returned separately.
func (s *RevocationService) selectIDs(
	ctx context.Context, f session.Filter, caller session.ID, match func(fsm.SessionRecord) bool,
) (ids []session.ID, own bool, err error) {
	last := s.fsm.LastSessionSeq()
	list := scan.For(s.fsm, f, false)
	var after uint64
	for done := false; !done; {
		if ctx.Err() != nil {
			return nil, false, &session.Error{
				Code:    session.CodeUnavailable,
				Message: "listing the sessions exceeded the request timeout; nothing was revoked; use a narrower filter",
			}
		}
		var part []fsm.SessionRecord
		part, after, done = list(f, after, last, revokePageSize, scan.Budget)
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

// revokeByIDs revokes sessions in batches, the caller's own last.
func (s *RevocationService) revokeByIDs(
	ctx context.Context, p *access.Principal, ids []session.ID, own bool, meta session.ResponseMeta,
) (session.RevokeResult, error) {
	if !p.IsOperator() && !slices.Contains(p.Session().Roles, session.RoleAdmin) {
		for part := range slices.Chunk(ids, fsm.MaxRevokeIDs) { // before the first batch; apply checks each one again
			if s.fsm.HasPrivilegedSession(part, p.Session().User) {
				return session.RevokeResult{}, contract.ErrPrivilegedTarget()
			}
		}
	}
	r := &bulkRevocation{
		core: s.core, caller: p.CallerOrOwner(contract.ScopeRevoke), done: session.RevokeResult{ResponseMeta: meta},
	}
	for len(ids) > 0 {
		n := s.fsm.RevocationBatchLen(ids)
		r.startBatch(ctx, ids[:n])
		ids = ids[n:]
	}
	if err := r.wait(); err != nil {
		return session.RevokeResult{}, ErrPartlyRevoked(err, r.done.Count)
	}
	if own {
		r.startBatch(ctx, []session.ID{p.Session().ID}) // last: its key authorizes the other batches
		if err := r.wait(); err != nil {
			return session.RevokeResult{}, ErrPartlyRevoked(err, r.done.Count)
		}
	}
	r.done.Node = s.owner
	return r.done, nil
}

// bulkRevocation revokes many sessions with concurrent commands.
type bulkRevocation struct {
	core   *core.Core
	caller *fsmpb.Caller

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
	result, index, err := r.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSessions{
		RevokeSessions: &fsmpb.RevokeSessions{Ids: ids, Caller: r.caller},
	}})
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.err = core.MoreSevere(r.err, err)
		return
	}
	r.done.Count += int(result.GetCount())
	if index > r.index {
		r.index, r.done.ResponseMeta = index, r.core.ResponseMetaForWrite(index)
	}
}

// wait waits for all batches and returns the worst error.
func (r *bulkRevocation) wait() error {
	r.work.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// ErrPartlyRevoked reports that a bulk revocation failed with err after revoking some sessions.
func ErrPartlyRevoked(err error, revoked int) error {
	return contract.ErrRequestPartlyApplied(err, revoked, "some of the sessions were ended")
}

// RevokeApplicationSessions revokes the sessions that an application stores now. p must have contract.ScopeRevoke.
func (s *RevocationService) RevokeApplicationSessions(
	ctx context.Context, p *access.Principal, application string,
) (session.RevokeResult, error) {
	all := func(fsm.SessionRecord) bool { return true }
	ids, _, err := s.selectIDs(ctx, session.Filter{Application: application}, session.ID{}, all)
	if err != nil {
		return session.RevokeResult{}, err
	}
	return s.revokeByIDs(ctx, p, ids, false, session.ResponseMeta{})
}
