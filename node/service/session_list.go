package service

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"math"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// scanBudget bounds how many sessions one look into the state machine passes, so that a selective filter over millions
// holds up no apply.
const scanBudget = 2_000

// ListSessions implements session.Sessions.
func (s *Service) ListSessions(
	ctx context.Context,
	c session.Call,
	f session.Filter,
	p session.Page,
) (session.SessionList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	limit, err := p.Size()
	if err != nil {
		return session.SessionList{}, err
	}
	after, err := s.parseListCursor(p)
	if err != nil {
		return session.SessionList{}, err
	}
	caller, err := s.listing(ctx, c, &f)
	if err != nil {
		return session.SessionList{}, err
	}
	if err := s.useUnlessLocal(ctx, caller); err != nil {
		return session.SessionList{}, err
	}
	if f.UserPrefix != "" {
		free, err := s.waitForHeavy(ctx)
		if err != nil {
			return session.SessionList{}, err
		}
		defer free()
	}
	last := s.fsm.LastSeq()
	records, next, done := scan(ctx, s.listerFor(f, p.Newest), f, after, last, limit)
	list := session.SessionList{Items: make([]session.Session, len(records)), Meta: s.core.ReadMeta(c, caller.point)}
	list.Node = s.config.Owner
	now := s.core.NowMS()
	for i, r := range records {
		list.Items[i] = view(r, now)
	}
	if !done {
		list.NextCursor = s.listCursor(next, p.Newest)
	}
	return list, nil
}

// listing authenticates a caller that lists and brings the filter to its canonical form.
func (s *Service) listing(ctx context.Context, c session.Call, f *session.Filter) (*principal, error) {
	var err error
	if f.User != "" {
		if f.User, err = session.FoldOwner(f.User); err != nil {
			return nil, err
		}
	}
	if f.UserPrefix != "" {
		if f.UserPrefix, err = session.FoldUserPrefix(f.UserPrefix); err != nil {
			return nil, err
		}
	}
	if f.Application != "" {
		if f.Application, err = session.FoldUserName(f.Application); err != nil {
			return nil, err
		}
	}
	f.ClientAddress = f.ClientAddress.Unmap().WithZone("")
	if f.IdleLongerThan < 0 {
		return nil, session.Invalid("idle_longer_than", "must not be negative")
	}
	p, err := s.authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	return p, p.mayList(*f)
}

// lister is one of the machine's lists.
type lister func(f session.Filter, from, last uint64, limit, budget int) (part []fsm.Record, next uint64, done bool)

// listerFor is the list that suits a filter best.
func (s *Service) listerFor(f session.Filter, newest bool) lister {
	if f.UserPrefix != "" && f.User == "" && !f.ClientAddress.IsValid() {
		return s.fsm.Search(f.UserPrefix, newest)
	}
	if newest {
		return s.fsm.NewestSessions
	}
	return s.fsm.ListSessions
}

// scan collects up to limit sessions that follow after in the lister's order, with seq ≤ last, in bounded looks.
func scan(
	ctx context.Context,
	list lister,
	f session.Filter,
	after, last uint64,
	limit int,
) (found []fsm.Record, next uint64, done bool) {
	next = after
	for !done && len(found) < limit && ctx.Err() == nil {
		var part []fsm.Record
		part, next, done = list(f, next, last, limit-len(found), scanBudget)
		found = append(found, part...)
	}
	return found, next, done
}

// listMark stands in the cursor of a list before the node whose sessions it lists, where others list other sessions.
const listMark = "."

// listCursor names the session after which a list goes on. Lists that begin with the newest have the complement of its
// number, so that no cursor is taken for one of the other order.
func (s *Service) listCursor(seq uint64, newest bool) string {
	if newest {
		seq = ^seq
	}
	return strings.TrimSuffix(cursor(seq)+listMark+s.config.Owner, listMark)
}

// parseListCursor refuses the cursor of another list, which another node or the other order has: what goes on here
// would be neither list.
func (s *Service) parseListCursor(p session.Page) (uint64, error) {
	place, owner, _ := strings.Cut(p.Cursor, listMark)
	after, err := parseCursor(place)
	newest := after > math.MaxInt64
	if newest {
		after = ^after
	}
	switch {
	case err != nil || p.Cursor == "":
		return 0, err
	case newest != p.Newest:
		return 0, session.Invalid("cursor", "this list began in the other order. Ask for all its pages with the same newest")
	case owner != s.config.Owner:
		return 0, session.Invalid(
			"cursor",
			"another node began this list, and lists other sessions. Ask that node, or begin the list again here",
		)
	}
	return after, nil
}

// cursor encodes the place after which a list goes on. It is opaque to clients.
func cursor(seq uint64) string {
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, seq))
}

func parseCursor(text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) != 8 || binary.BigEndian.Uint64(raw) == math.MaxUint64 {
		return 0, session.ErrCursor()
	}
	return binary.BigEndian.Uint64(raw), nil
}

// ofOwner says of an answer that lists or counts sessions whose they are.
func (s *Service) ofOwner(m session.Meta) session.Meta {
	m.Node = s.config.Owner
	return m
}
