package session

import (
	"context"
	"net/netip"
	"time"
)

// AdminReports provides reports for admins.
type AdminReports interface {
	// Activity returns statistics for the last day.
	Activity(ctx context.Context, c Call) (Activity, error)
	// History returns the events of a user or session, newest first, from this node's audit log.
	History(ctx context.Context, c Call, q HistoryQuery) (EventHistoryPage, error)
	// PreviewPolicy reports the effect of a PatchPolicy without applying it. It returns the same errors.
	PreviewPolicy(ctx context.Context, c Call, name string, ch PolicyChange) (PolicyPreview, error)
}

// The length and maximum number of the time intervals in Activity, which together cover one day.
const (
	ActivityStepLength = 10 * time.Minute
	ActivitySteps      = 144
)

// Activity holds cluster-wide statistics for the last day, or since the cluster was created or restored.
type Activity struct {
	Step  time.Duration      // the length of one step: ActivityStepLength
	Steps []ActivityInterval // consecutive, oldest first; the last one is still in progress
	ResponseMeta
}

// ActivityInterval holds the statistics of one interval.
type ActivityInterval struct {
	Begin    time.Time
	Logins   int            // sessions created, including delegated ones
	Rejected int            // wrong passwords
	Ends     map[string]int // ended sessions by Event.Cause; absent causes are 0
	Sessions int            // session count at the end of the time interval
}

// HistoryQuery selects the history of a user, of a session, or of both together.
type HistoryQuery struct {
	User    string
	Session ID
	Before  string // History.Next of an earlier response; "" = start with the newest
	Limit   int    // 0 = DefaultPageSize
}

// EventHistoryPage is one page of the events of a user or session.
type EventHistoryPage struct {
	Off    bool // this node has no readable audit log
	Events []HistoryEvent
	// Next is the HistoryQuery.Before for older events; "" = there are none. It can be set even if Events is short or
	// empty, because one call reads only part of the audit log.
	Next string
	// ReadBackTo is how far back the audit log was read; all later events are reported. Zero = to its beginning.
	ReadBackTo time.Time
}

// HistoryEvent is one event of the audit log; see docs/audit.md. Zero fields were not recorded.
type HistoryEvent struct {
	Time        time.Time
	Kind        EventKind // the audit log has more kinds than event streams
	Description string    // a sentence without its subject

	User          string
	Session       ID
	Number        uint64
	Policy        string
	ClientAddress netip.Addr
	UserAgent     string
	Method        string // how the user authenticated
	Cause         string // why a session ended
	Reason        string // why a login was rejected

	Actor        string // who caused the event; "" = the user's own session, the cluster, or a timeout
	ActorAddress netip.Addr
}

// PolicyPreview is the predicted effect of a policy change.
type PolicyPreview struct {
	Policy    PolicyResult // the policy as it would be after the change, but with its current Version
	Sessions  int          // live sessions of the policy
	EndNow    int          // those that would expire immediately
	EndSooner int          // number of sessions that would expire earlier, but not immediately
}
