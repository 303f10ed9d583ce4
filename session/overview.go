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
	// History returns the events that match q, newest first, from this node's audit log.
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

// HistoryQuery selects events of the audit log. Fields combine with "and", and zero fields match every event. An event
// of the kind "gap" reports missing lines, and matches any user, session and kind.
type HistoryQuery struct {
	User    string
	Session ID
	Kind    EventKind // one of AuditEventKinds
	Since   time.Time // inclusive
	Until   time.Time // exclusive
	Before  string    // History.Next of an earlier response; "" = start with the newest
	Limit   int       // 0 = DefaultPageSize
}

// AuditEventKinds lists the kinds of events in the audit log, as docs/audit.md does.
func AuditEventKinds() []EventKind {
	return []EventKind{
		"login", "login_repeated", "login_failed", "login_after_revoke", "key_rotated", "device_bound", "key_rejected",
		"reauthenticated", "session_ended", "user_sessions_revoked", "user_created", "user_changed", "user_deleted",
		"policy_created", "policy_changed", "policy_deleted", "application_created", "application_changed",
		"application_deleted", "limits_changed", "unlocked", "second_factor_changed", "format_level_raised",
		"backup_started", "import_begun", "user_imported", "session_imported", "import_finished", "import_dropped",
		"cluster_closed", "cluster_moved", "cluster_opened", "gap",
	}
}

// EventHistoryPage is one page of events of the audit log.
type EventHistoryPage struct {
	Off bool // this node has no readable audit log
	// LeaderOnly reports that this node's audit log has only the events of its own terms as the leader.
	LeaderOnly bool
	Events     []HistoryEvent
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
