package console

import (
	"context"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// historyView is one page of events from this node's audit log.
type historyView struct {
	session.HistoryPage
	Unread bool // the audit log cannot be read
	Rows   []historyRow
	Older  string      // URL of the page with earlier events; "" = none
	Back   displayTime // the earliest time to which the audit log was searched
}

// historyRow is an event of the audit log.
type historyRow struct {
	session.HistoryEvent
	At     displayTime
	Client string
}

// loadHistory loads the events for the page at path. An unreadable audit log is no error, so that the rest of the page
// stays usable.
func (c *console) loadHistory(
	ctx context.Context, req *adminRequest, path string, query session.HistoryQuery,
) (historyView, error) {
	query.Before, query.Limit = req.form.Get("before"), pageSize
	history, err := c.service.History(ctx, req.Call, query)
	if session.CodeOf(err) == session.CodeInternal {
		req.err = err
		return historyView{Unread: true}, nil
	}
	view := historyView{HistoryPage: history, Back: displayTime{history.ReadBackTo, req.admin.At}}
	for _, e := range history.Events {
		view.Rows = append(view.Rows, historyRow{e, displayTime{e.Time, req.admin.At}, describeUserAgent(e.UserAgent)})
	}
	if history.Next != "" {
		view.Older = path + "?" + queryWithParam(req.form, "before", history.Next) + "#history"
	}
	return view, err
}

// fieldKey restricts the search in the audit log to a session.KeyFingerprint. It can be repeated.
const fieldKey = "key"

// auditView is the template data for the search in the audit log.
type auditView struct {
	Search, Since, Until string // as in the form
	Kind                 session.EventKind
	Kinds                []session.EventKind
	Node                 string // the server whose audit log is searched
	History              historyView
}

func (c *console) showAuditLog(ctx context.Context, req *adminRequest) (any, error) {
	view := auditView{
		Search: strings.TrimSpace(req.form.Get("q")), Since: req.form.Get("since"), Until: req.form.Get("until"),
		Kind: session.EventKind(req.form.Get("event")), Kinds: contract.AuditEventKinds(),
	}
	query := session.HistoryQuery{Kind: view.Kind}
	for _, key := range req.form[fieldKey] {
		query.Keys = append(query.Keys, session.KeyFingerprint(key))
	}
	var err error
	if query.Session, err = session.ParseID(view.Search); err != nil {
		query.Session, query.User = session.ID{}, view.Search
	}
	if query.Since, err = parseTimeField("since", view.Since); err != nil {
		return nil, err
	}
	if query.Until, err = parseTimeField("until", view.Until); err != nil {
		return nil, err
	}
	if view.History, err = c.loadHistory(ctx, req, Path+"/audit", query); err != nil {
		return nil, err
	}
	status, err := c.service.ClusterStatus(ctx, req.Call)
	view.Node = memberName(status, status.NodeID)
	return view, err
}

// parseTimeField parses the value of a datetime-local input as UTC. It returns the zero time for "".
func parseTimeField(name, text string) (time.Time, error) {
	at, err := time.Parse("2006-01-02T15:04", text)
	if err != nil && text != "" {
		return at, session.Invalid(name, "write a time as 2026-03-01T09:30")
	}
	return at, nil
}
