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
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxConcurrentRevokes is the full batches that a node sends at once, and one that waits. A longer backlog would be
	// shed long before the request's deadline.
	maxConcurrentRevokes = 5
	// revokeRoundSize is the number of listed sessions from which an admin's revocation begins before the list is
	// complete. A list of millions would take the whole request timeout, at each attempt.
	revokeRoundSize = 10_000
)

// revokeSelected revokes the selected sessions that exist now, the caller's own and its parent last. meta is that of
// the result if there are none. Only an admin's are revoked in rounds: for other callers, one privileged session must
// fail the whole request.
func (s *RevocationService) revokeSelected(
	ctx context.Context, p *access.Principal, meta session.ResponseMeta, selections ...fsm.Selection,
) (session.RevokeResult, error) {
	r := s.newBulkRevocation(p, meta)
	var ids, own []session.ID
	for id, err := range s.listSelected(ctx, p.Session(), selections) {
		switch {
		case err != nil:
			return session.RevokeResult{}, errPartlyRevoked(err, r.done.Count)
		case id == p.Session().ID, id == p.Session().Parent:
			own = append(own, id)
		default:
			ids = append(ids, id)
		}
		if len(ids) == revokeRoundSize && isAdmin(p) {
			if err := r.revoke(ctx, ids); err != nil {
				return session.RevokeResult{}, err
			}
			ids = nil
		}
	}
	if err := s.checkMayRevoke(p, ids); err != nil {
		return session.RevokeResult{}, err
	}
	if err := r.revoke(ctx, ids); err != nil {
		return session.RevokeResult{}, err
	}
	if slices.Contains(own, p.Session().Parent) {
		own = []session.ID{p.Session().Parent} // the delegated session ends with it
	}
	if err := r.revoke(ctx, own); err != nil { // last: its key authorizes the other batches
		return session.RevokeResult{}, err
	}
	r.done.Node = s.owner
	return r.done, nil
}

func isAdmin(p *access.Principal) bool {
	return p.IsOperator() || slices.Contains(p.Session().Roles, session.RoleAdmin)
}

// checkMayRevoke rejects a request before its first batch. Apply checks each batch again.
func (s *RevocationService) checkMayRevoke(p *access.Principal, ids []session.ID) error {
	if isAdmin(p) {
		return nil
	}
	for part := range slices.Chunk(ids, fsm.MaxRevokeIDs) {
		if s.fsm.HasPrivilegedSession(part, p.Session().User) {
			return contract.ErrPrivilegedTarget()
		}
	}
	return nil
}

// bulkRevocation revokes many sessions with concurrent commands.
type bulkRevocation struct {
	core   *core.Core
	fsm    *fsm.Machine
	caller *fsmpb.Caller

	slots chan struct{}
	work  sync.WaitGroup
	mu    sync.Mutex
	done  session.RevokeResult
	index uint64
	err   error // the worst so far
}

func (s *RevocationService) newBulkRevocation(p *access.Principal, meta session.ResponseMeta) *bulkRevocation {
	return &bulkRevocation{
		core: s.core, fsm: s.fsm, caller: p.CallerOrOwner(contract.ScopeRevoke),
		slots: make(chan struct{}, maxConcurrentRevokes), done: session.RevokeResult{ResponseMeta: meta},
	}
}

// revoke revokes sessions in batches, and waits for them. It returns the worst error, as errPartlyRevoked.
func (r *bulkRevocation) revoke(ctx context.Context, ids []session.ID) error {
	for len(ids) > 0 {
		n := r.fsm.RevocationBatchLen(ids)
		r.startBatch(ctx, ids[:n])
		ids = ids[n:]
	}
	r.work.Wait()
	return errPartlyRevoked(r.err, r.done.Count)
}

// startBatch revokes a batch in a new goroutine, unless another batch has failed. It blocks while too many are in
// flight.
func (r *bulkRevocation) startBatch(ctx context.Context, part []session.ID) {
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

// errPartlyRevoked reports that a bulk revocation failed with err after revoking some sessions.
func errPartlyRevoked(err error, revoked int) error {
	return contract.ErrRequestPartlyApplied(err, revoked, "some of the sessions were ended")
}

// RevokeApplicationSessions revokes the sessions that an application stores now. p must have contract.ScopeRevoke.
func (s *RevocationService) RevokeApplicationSessions(
	ctx context.Context, p *access.Principal, application string,
) (session.RevokeResult, error) {
	all := fsm.Selection{Filter: session.Filter{Application: application}}
	return s.revokeSelected(ctx, p, session.ResponseMeta{}, all)
}
