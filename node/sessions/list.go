package sessions

import (
	"context"
	"math"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/scan"
	"github.com/hydrastore/hydrastore/session"
)

// ListService lists sessions.
type ListService struct {
	core       *core.Core
	fsm        *fsm.Machine
	authorizer *access.Authorizer
	owner      string
	largePages *fairqueue.Semaphore
}

// ListSessions returns one page of the active sessions that match f, in creation order or, with p.Newest, in reverse. A
// caller without contract.ScopeRead must set f.User to its own user (otherwise CodeForbidden). A page describes one
// moment. It may be short if sessions end meanwhile or the request times out; only an empty NextCursor marks the last
// page. A cursor of the other order, or of another node's local sessions, is CodeInvalid.
func (s *ListService) ListSessions(
	ctx context.Context, c contract.Call, f session.Filter, p session.PageRequest,
) (session.SessionList, error) {
	return s.list(ctx, c, f, p, true)
}

// ListAuthenticatedSessions is ListSessions without anonymous sessions.
func (s *ListService) ListAuthenticatedSessions(
	ctx context.Context, c contract.Call, f session.Filter, p session.PageRequest,
) (session.SessionList, error) {
	return s.list(ctx, c, f, p, false)
}

func (s *ListService) list(
	ctx context.Context, c contract.Call, f session.Filter, p session.PageRequest, withAnonymous bool,
) (session.SessionList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	limit, err := contract.PageSize(p)
	if err != nil {
		return session.SessionList{}, err
	}
	after, err := s.parseCursor(p)
	if err != nil {
		return session.SessionList{}, err
	}
	caller, err := authenticateWithFilter(ctx, s.authorizer, c, &f)
	if err == nil {
		err = caller.RequireForUser(f.User, contract.ScopeAccount, contract.ScopeRead)
	}
	if err != nil {
		return session.SessionList{}, err
	}
	if err := s.authorizer.TouchCallerIfUse(ctx, caller); err != nil {
		return session.SessionList{}, err
	}
	if f.UserPrefix != "" || !withAnonymous {
		free, err := s.core.AcquireQuerySlot(ctx, c)
		if err != nil {
			return session.SessionList{}, err
		}
		defer free()
	}
	page, err := s.scanPage(ctx, caller.Session(), scan.PageRequest{
		Filter: f, Newest: p.Newest, FromSeq: after, Limit: limit, WithAnonymous: withAnonymous,
	})
	if err != nil {
		return session.SessionList{}, err
	}
	list := session.SessionList{
		Items: make([]session.Session, len(page.Items)), ResponseMeta: s.core.ResponseMetaForRead(c, caller.ReadPoint()),
	}
	list.Node = s.owner
	now := s.core.NowMS()
	for i, r := range page.Items {
		list.Items[i] = toSession(s.core, r, now)
	}
	if !page.Done {
		list.NextCursor = s.encodeCursor(page.NextSeq, p.Newest)
	}
	return list, nil
}

// cursorOwnerSeparator precedes the node id in a cursor over node-local sessions.
const cursorOwnerSeparator = "."

// encodeCursor returns the cursor that continues a list after the session with sequence number seq. Newest-first lists
// store the bitwise complement of seq, so that cursors of the two orders cannot be confused.
func (s *ListService) encodeCursor(seq uint64, newestFirst bool) string {
	if newestFirst {
		seq = ^seq
	}
	return strings.TrimSuffix(scan.EncodeCursor(seq)+cursorOwnerSeparator+s.owner, cursorOwnerSeparator)
}

// parseCursor rejects a cursor from another node's list or from the other order.
func (s *ListService) parseCursor(p session.PageRequest) (uint64, error) {
	position, owner, _ := strings.Cut(p.Cursor, cursorOwnerSeparator)
	after, err := scan.ParseCursor(position)
	newest := after > math.MaxInt64
	if newest {
		after = ^after
	}
	switch {
	case err != nil || p.Cursor == "":
		return 0, err
	case newest != p.Newest:
		return 0, session.Invalid("cursor", "this list began in the other order; use the same value of newest for all pages")
	case owner != s.owner:
		return 0, session.Invalid(
			"cursor",
			"another node began this list and has other sessions; continue on that node, or restart the list here",
		)
	}
	return after, nil
}
