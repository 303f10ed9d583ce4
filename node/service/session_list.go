package service

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// scanBudget bounds the sessions visited per call into the state machine, so that a selective filter over millions of
// sessions does not block apply.
const scanBudget = 2_000

// ListSessions returns one page of the active sessions that match f, in creation order or, with p.Newest, in reverse. A
// caller without contract.ScopeRead must set f.User to its own user (otherwise CodeForbidden). A page may be short if
// the request times out; only an empty NextCursor marks the last page. A cursor of the other order, or of another
// node's local sessions, is CodeInvalid.
func (s *Service) ListSessions(
	ctx context.Context,
	c contract.Call,
	f session.Filter,
	p session.PageRequest,
) (session.SessionList, error) {
	return s.listSessions(ctx, c, f, p, true)
}

// ListAuthenticatedSessions is ListSessions without anonymous sessions.
func (s *Service) ListAuthenticatedSessions(
	ctx context.Context, c contract.Call, f session.Filter, p session.PageRequest,
) (session.SessionList, error) {
	return s.listSessions(ctx, c, f, p, false)
}

func (s *Service) listSessions(
	ctx context.Context, c contract.Call, f session.Filter, p session.PageRequest, withAnonymous bool,
) (session.SessionList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	limit, err := contract.PageSize(p)
	if err != nil {
		return session.SessionList{}, err
	}
	after, err := s.parseListCursor(p)
	if err != nil {
		return session.SessionList{}, err
	}
	caller, err := s.authenticateWithFilter(ctx, c, &f)
	if err == nil {
		err = caller.requireForUser(f.User, contract.ScopeAccount, contract.ScopeRead)
	}
	if err != nil {
		return session.SessionList{}, err
	}
	if err := s.touchCallerUnlessLocalRead(ctx, caller); err != nil {
		return session.SessionList{}, err
	}
	if f.UserPrefix != "" || !withAnonymous {
		free, err := s.acquireQuerySlot(ctx)
		if err != nil {
			return session.SessionList{}, err
		}
		defer free()
	}
	last := s.fsm.LastSessionSeq()
	source := s.selectSessionListFunc(f, p.Newest)
	if !withAnonymous {
		source = source.withoutAnonymous()
	}
	records, next, done := scanSessions(ctx, source, f, after, last, limit)
	list := session.SessionList{
		Items: make([]session.Session, len(records)), ResponseMeta: s.core.ResponseMetaForRead(c, caller.point),
	}
	list.Node = s.config.Owner
	now := s.core.NowMS()
	for i, r := range records {
		list.Items[i] = toSession(r, now)
	}
	if !done {
		list.NextCursor = s.listCursor(next, p.Newest)
	}
	return list, nil
}

// authenticateWithFilter canonicalizes the filter, authenticates the caller, and limits the filter to the policy of a
// confined key.
func (s *Service) authenticateWithFilter(ctx context.Context, c contract.Call, f *session.Filter) (*principal, error) {
	var err error
	if f.User != "" {
		if f.User, err = username.FoldOwner(f.User); err != nil {
			return nil, err
		}
	}
	if f.UserPrefix != "" {
		if f.UserPrefix, err = username.FoldPrefix(f.UserPrefix); err != nil {
			return nil, err
		}
	}
	if f.Application != "" {
		if f.Application, err = username.Fold(f.Application); err != nil {
			return nil, err
		}
	}
	f.ClientAddress = f.ClientAddress.Unmap().WithZone("")
	if f.IdleLongerThan < 0 {
		return nil, session.Invalid("idle_longer_than", "must not be negative")
	}
	p, err := s.authenticate(ctx, c)
	if err == nil && p.record.Confined {
		if f.Policy != "" && f.Policy != p.record.Policy {
			return nil, contract.ErrServicePolicyForbidden(f.Policy)
		}
		f.Policy = p.record.Policy
	}
	return p, err
}

// sessionListFunc is one of the state machine's list methods.
type sessionListFunc func(
	f session.Filter, from, last uint64, limit, budget int,
) (part []fsm.SessionRecord, next uint64, done bool)

func (list sessionListFunc) withoutAnonymous() sessionListFunc {
	return func(f session.Filter, from, last uint64, limit, budget int) ([]fsm.SessionRecord, uint64, bool) {
		part, next, done := list(f, from, last, limit, budget)
		return slices.DeleteFunc(part, func(r fsm.SessionRecord) bool {
			return r.Anonymous || username.IsAnonymousOwner(r.User)
		}), next, done
	}
}

// selectSessionListFunc returns the most efficient lister for a filter.
func (s *Service) selectSessionListFunc(f session.Filter, newestFirst bool) sessionListFunc {
	if f.UserPrefix != "" && f.User == "" && !f.ClientAddress.IsValid() {
		return s.fsm.UserPrefixLister(f.UserPrefix, newestFirst)
	}
	if newestFirst {
		return s.fsm.NewestSessions
	}
	return s.fsm.ListSessions
}

// scanSessions collects up to limit sessions whose sequence number is beyond after and at most last. It scans in
// bounded steps.
func scanSessions(
	ctx context.Context,
	list sessionListFunc,
	f session.Filter,
	after, last uint64,
	limit int,
) (found []fsm.SessionRecord, next uint64, done bool) {
	next = after
	for !done && len(found) < limit && ctx.Err() == nil {
		var part []fsm.SessionRecord
		part, next, done = list(f, next, last, limit-len(found), scanBudget)
		found = append(found, part...)
	}
	return found, next, done
}

// cursorOwnerSeparator precedes the node id in a cursor over node-local sessions.
const cursorOwnerSeparator = "."

// listCursor returns the cursor that continues a list after the session with sequence number seq. Newest-first lists
// store the bitwise complement of seq, so that cursors of the two orders cannot be confused.
func (s *Service) listCursor(seq uint64, newestFirst bool) string {
	if newestFirst {
		seq = ^seq
	}
	return strings.TrimSuffix(encodeCursor(seq)+cursorOwnerSeparator+s.config.Owner, cursorOwnerSeparator)
}

// parseListCursor rejects a cursor from another node's list or from the other order.
func (s *Service) parseListCursor(p session.PageRequest) (uint64, error) {
	position, owner, _ := strings.Cut(p.Cursor, cursorOwnerSeparator)
	after, err := parseCursor(position)
	newest := after > math.MaxInt64
	if newest {
		after = ^after
	}
	switch {
	case err != nil || p.Cursor == "":
		return 0, err
	case newest != p.Newest:
		return 0, session.Invalid("cursor", "this list began in the other order; use the same value of newest for all pages")
	case owner != s.config.Owner:
		return 0, session.Invalid(
			"cursor",
			"another node began this list and has other sessions; continue on that node, or restart the list here",
		)
	}
	return after, nil
}

// encodeCursor encodes the position after which a list continues. It is opaque to clients.
func encodeCursor(seq uint64) string {
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, seq))
}

func parseCursor(text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) != 8 || binary.BigEndian.Uint64(raw) == math.MaxUint64 {
		return 0, contract.ErrInvalidCursor()
	}
	return binary.BigEndian.Uint64(raw), nil
}

// flagResultAsNodeLocal marks a list or count as covering only this node's sessions, if sessions are node-local.
func (s *Service) flagResultAsNodeLocal(m session.ResponseMeta) session.ResponseMeta {
	m.Node = s.config.Owner
	return m
}
