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

// keeping returns list without the sessions that keep rejects.
func (list Lister) keeping(keep func(fsm.SessionRecord) bool) Lister {
	return func(f session.Filter, from, last uint64, limit, budget int) ([]fsm.SessionRecord, uint64, bool) {
		part, next, done := list(f, from, last, limit, budget)
		return slices.DeleteFunc(part, func(r fsm.SessionRecord) bool { return !keep(r) }), next, done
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

// PageRequest selects a page of the sessions that this node serves.
type PageRequest struct {
	Filter        session.Filter
	Newest        bool
	FromSeq       uint64 // the cursor; 0 = the start
	Limit         int
	WithAnonymous bool
}

// Page scans for a page in bounded steps, and returns it as it is at one moment.
func Page(ctx context.Context, m *fsm.Machine, r PageRequest) fsm.SessionPage {
	scan := fsm.PageScan{
		Filter: r.Filter, Newest: r.Newest, FromSeq: r.FromSeq, MaxSeq: m.LastSessionSeq(), Limit: r.Limit,
		Keep: func(s fsm.SessionRecord) bool {
			return r.WithAnonymous || (!s.Anonymous && !username.IsAnonymousOwner(s.User))
		},
	}
	if scan.MaxSeq == 0 { // there has never been a session, and a Lister would take 0 for no bound
		return fsm.SessionPage{Done: true}
	}
	list := For(m, r.Filter, r.Newest).keeping(scan.Keep)
	var found fsm.SessionPage
	found.Items, found.NextSeq, found.Done = Sessions(ctx, list, r.Filter, r.FromSeq, scan.MaxSeq, r.Limit)
	return m.ConfirmPage(scan, found)
}
