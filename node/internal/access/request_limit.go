package access

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// The limits on the requests of one kind that an ordinary user has in progress at a node; further ones wait. A list of
// sessions or a page takes milliseconds to render, so thousands at once would hold up the whole node.
const (
	maxSessionRequests = 2
	// maxUserRequests applies to each share (ShareOf). A stolen session leaves its user a slot to revoke it.
	maxUserRequests = maxSessionRequests + 1
)

// takeRequestSlotEarly is takeRequestSlot for a key that local state knows. It precedes the read index, which would
// otherwise release all requests of a flood at once.
func (a *Authorizer) takeRequestSlotEarly(ctx context.Context, key session.Key) error {
	if !contract.NeedsRequestSlot(ctx) {
		return nil
	}
	caller, known := a.fsm.SessionByKey(key.Hash())
	if !known {
		return nil
	}
	return a.takeRequestSlot(ctx, &caller)
}

// takeRequestSlot waits until an ordinary user's request may go on. Callers with other roles act for many users, and
// are not limited. Errors: CodeOverloaded.
func (a *Authorizer) takeRequestSlot(ctx context.Context, caller *fsm.SessionRecord) error {
	if slices.ContainsFunc(caller.Roles, func(r session.Role) bool { return r != session.RoleUser }) {
		return nil
	}
	return contract.TakeRequestSlot(ctx, func(kind string) (func(), error) {
		release, err := a.acquireRequestSlots(ctx, kind, caller)
		if err != nil {
			a.core.CountShed(fsm.KeyOwner{Name: caller.User})
			a.userRejections.Pause(ctx) // or a flood returns at once
		}
		return release, err
	})
}

// acquireRequestSlots takes the session's slot first, so that its backlog does not wait in its user's queue.
func (a *Authorizer) acquireRequestSlots(
	ctx context.Context, kind string, caller *fsm.SessionRecord,
) (release func(), err error) {
	if caller.ID.IsZero() { // its own share, because a request with a session's slot may wait for this one's password
		return a.userRequests.Acquire(ctx, kind+" "+shareOfPassword(caller.User))
	}
	releaseSession, err := a.sessionRequests.Acquire(ctx, kind+" "+caller.ID.String())
	if err != nil {
		return nil, err
	}
	releaseUser, err := a.userRequests.Acquire(ctx, kind+" "+ShareOf(caller))
	if err != nil {
		releaseSession()
		return nil, err
	}
	return func() {
		releaseUser()
		releaseSession()
	}, nil
}
