// Package scan reads sessions from the state machine in bounded steps, so that long lists do not block apply.
package scan

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// Budget bounds the sessions visited per call into the state machine, so that a selective filter over millions of
// sessions does not block apply.
const Budget = 2_000

// Lister is one of the state machine's list methods.
type Lister func(
	f session.Filter, from, last uint64, limit, budget int,
) (part []fsm.SessionRecord, next uint64, done bool)

// WithoutAnonymous returns list without anonymous sessions.
func (list Lister) WithoutAnonymous() Lister {
	return func(f session.Filter, from, last uint64, limit, budget int) ([]fsm.SessionRecord, uint64, bool) {
		part, next, done := list(f, from, last, limit, budget)
		return slices.DeleteFunc(part, func(r fsm.SessionRecord) bool {
			return r.Anonymous || username.IsAnonymousOwner(r.User)
		}), next, done
	}
}

// For returns the most efficient lister for a filter.
func For(m *fsm.Machine, f session.Filter, newestFirst bool) Lister {
	if f.UserPrefix != "" && f.User == "" && !f.ClientAddress.IsValid() {
		return m.UserPrefixLister(f.UserPrefix, newestFirst)
	}
	if newestFirst {
		return m.NewestSessions
	}
	return m.ListSessions
}

// Sessions collects up to limit sessions whose sequence number is beyond after and at most last. It scans in bounded
// steps.
func Sessions(
	ctx context.Context, list Lister, f session.Filter, after, last uint64, limit int,
) (found []fsm.SessionRecord, next uint64, done bool) {
	next = after
	for !done && len(found) < limit && ctx.Err() == nil {
		var part []fsm.SessionRecord
		part, next, done = list(f, next, last, limit-len(found), Budget)
		found = append(found, part...)
	}
	return found, next, done
}
