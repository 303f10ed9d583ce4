package accounts

import (
	"context"
	"encoding/base64"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// SearchService lists accounts and their groups.
type SearchService struct {
	core       *core.Core
	fsm        *fsm.Machine
	authorizer *access.Authorizer
	owner      string
}

// ListUsers returns one page of users sorted by name. It requires ScopeRead.
func (s *SearchService) ListUsers(
	ctx context.Context, c contract.Call, p session.PageRequest,
) (session.UserList, error) {
	return s.SearchUsers(ctx, c, contract.UserFilter{}, p)
}

// SearchUsers is ListUsers for the users that match f. It scans the accounts, so a page may be short if the request
// times out; only an empty NextCursor marks the last page.
func (s *SearchService) SearchUsers(
	ctx context.Context, c contract.Call, f contract.UserFilter, p session.PageRequest,
) (session.UserList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	limit, err := contract.PageSize(p)
	if err != nil {
		return session.UserList{}, err
	}
	after, err := base64.RawURLEncoding.DecodeString(p.Cursor)
	if err != nil || len(after) > session.MaxUserNameBytes {
		return session.UserList{}, contract.ErrInvalidCursor()
	}
	caller, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.UserList{}, err
	}
	if f != (contract.UserFilter{}) {
		done, err := s.core.AcquireQuerySlot(ctx, c)
		if err != nil {
			return session.UserList{}, err
		}
		defer done()
	}
	var list session.UserList
	isMatch, scanned := newUserMatcher(f), ""
	for u := range s.accountsAfter(string(after), limit) {
		matches := isMatch(u)
		pageIsFull := matches && len(list.Items) == limit
		timedOut := scanned != "" && ctx.Err() != nil
		if pageIsFull || timedOut {
			list.NextCursor = base64.RawURLEncoding.EncodeToString([]byte(scanned))
			break
		}
		scanned = u.Name
		if matches {
			list.Items = append(list.Items, u)
		}
	}
	list.ResponseMeta = s.core.ResponseMetaForRead(c, caller.ReadPoint())
	list.Node = s.owner
	return list, nil
}

func newUserMatcher(f contract.UserFilter) func(session.User) bool {
	inEmail := strings.ToLower(f.Text)
	inName, err := username.FoldPrefix(f.Text)
	if err != nil {
		inName = inEmail
	}
	return func(u session.User) bool {
		return (f.Group == "" || slices.Contains(u.Groups, f.Group)) &&
			(strings.Contains(u.Name, inName) || strings.Contains(strings.ToLower(u.Email), inEmail))
	}
}

// accountsAfter yields the accounts whose names sort after the given one. It reads them in batches, so that a long scan
// does not block apply. The first pageSize accounts, and whether there are more, are of one moment.
func (s *SearchService) accountsAfter(name string, pageSize int) iter.Seq[session.User] {
	batch := max(pageSize, session.DefaultPageSize) + 1
	return func(yield func(session.User) bool) {
		for {
			records := s.fsm.ListUsers(name, batch)
			for _, r := range records {
				name = r.Name
				if !yield(r.User) {
					return
				}
			}
			if len(records) < batch {
				return
			}
		}
	}
}

// ListGroups returns the groups of all accounts with their sizes. It requires ScopeRead. It scans the accounts, and
// fails if the request times out first.
func (s *SearchService) ListGroups(ctx context.Context, c contract.Call) (list contract.GroupList, err error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if _, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead); err != nil {
		return list, err
	}
	done, err := s.core.AcquireQuerySlot(ctx, c)
	if err != nil {
		return list, err
	}
	defer done()
	members := map[string]int{}
	for u := range s.accountsAfter("", session.DefaultPageSize) {
		if err := ctx.Err(); err != nil {
			return list, contract.AsError("list groups", err)
		}
		for _, group := range u.Groups {
			if members[group] > 0 || len(members) < contract.MaxListedGroups {
				members[group]++
			} else {
				list.Truncated = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		list.Items = append(list.Items, contract.Group{Name: name, Members: members[name]})
	}
	return list, nil
}
