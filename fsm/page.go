package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

// SessionPage is a page of a list of sessions.
type SessionPage struct {
	Items   []SessionRecord
	NextSeq uint64 // the list continues after it, unless Done is set
	Done    bool
}

// PageScan describes a scan in several calls of ListSessions or NewestSessions.
type PageScan struct {
	Filter  session.Filter
	Newest  bool
	FromSeq uint64 // the cursor at which it began
	MaxSeq  uint64 // LastSessionSeq when it began
	Limit   int
	Keep    func(SessionRecord) bool // an additional filter; it must not call the Machine
}

// PageSize describes the part of a page that is among the first MaxScan sessions that a scan examines.
type PageSize struct {
	Sessions       int
	AttributeBytes int  // as stored
	IsWhole        bool // the scan would end within that part
}

// MeasurePage returns the size of the page that a scan would find now, without its Keep. It copies no session.
func (m *Machine) MeasurePage(scan PageScan) (size PageSize) {
	count := func(slot sessionSlot) bool {
		s := stateOf(m)
		size.Sessions++
		size.AttributeBytes += len(s.arena.Get(s.sessions.at(slot).attributes))
		return size.Sessions < scan.Limit
	}
	_, _, done := runListing(m, scan.Filter, sessionListing{
		newest: scan.Newest, nextSeq: scan.FromSeq, maxSeq: scan.MaxSeq, budget: MaxScan,
		visible: m.servedByThisNodeFilter(), onMatch: count,
	})
	size.IsWhole = done || size.Sessions == scan.Limit
	return size
}

// ConfirmPage returns the page that a scan has found as it is at one moment. Entries were applied between the scan's
// steps, so the page could otherwise lack both an evicted session and the login that evicted it. Under one lock, it
// reads the page's sessions again, and adds those that were created during the scan. If there are more than MaxScan of
// those, the page covers only the older ones.
func (m *Machine) ConfirmPage(scan PageScan, found SessionPage) SessionPage {
	m.mu.RLock()
	defer m.mu.RUnlock()
	s := stateOf(m)
	l := sessionListing{
		s: s, visible: m.servedByThisNodeFilter(), maxSeq: s.sessions.lastSeq,
		limit: len(found.Items) + MaxScan, budget: len(found.Items) + MaxScan,
	}
	if !l.resolveFilter(scan.Filter) {
		return SessionPage{Done: true}
	}
	for _, r := range found.Items {
		if slot := s.sessions.order.Find(r.Seq); slot != 0 {
			l.visit(slot)
		}
	}
	page := SessionPage{NextSeq: found.NextSeq, Done: found.Done}
	switch {
	case scan.Newest:
		slices.Reverse(l.items)
		if scan.FromSeq != 0 {
			l.maxSeq = min(l.maxSeq, scan.FromSeq-1)
		}
		l.continueAfter(scan.MaxSeq)
		slices.Reverse(l.items)
	case found.Done:
		l.continueAfter(max(scan.MaxSeq, scan.FromSeq))
		page.NextSeq, page.Done = l.nextSeq, l.done
	}
	page.Items = slices.DeleteFunc(l.items, func(r SessionRecord) bool { return !scan.Keep(r) })
	if len(page.Items) > scan.Limit {
		page.Items = page.Items[:scan.Limit]
		page.NextSeq, page.Done = page.Items[scan.Limit-1].Seq, false
	}
	return page
}

// continueAfter adds the sessions that were created after seq.
func (l *sessionListing) continueAfter(seq uint64) {
	l.nextSeq, l.done = seq, seq >= l.maxSeq
	if !l.done {
		l.run()
	}
}
