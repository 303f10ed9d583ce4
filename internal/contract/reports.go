package contract

import (
	"context"
	"fmt"

	"github.com/hydrastore/hydrastore/session"
)

// AdminReports provides reports for admins.
type AdminReports interface {
	// Activity returns statistics for the last day.
	Activity(ctx context.Context, c Call) (session.Activity, error)
	// History returns the events that match q, newest first, from this node's audit log.
	History(ctx context.Context, c Call, q session.HistoryQuery) (session.HistoryPage, error)
	// PreviewPolicy reports the effect of a PatchPolicy without applying it. It returns the same errors.
	PreviewPolicy(ctx context.Context, c Call, name string, ch session.PolicyChange) (session.PolicyPreview, error)
}

// AuditEventKinds lists the kinds of events in the audit log, as docs/audit.md does.
func AuditEventKinds() []session.EventKind {
	return []session.EventKind{
		"login", "login_repeated", "login_failed", "login_after_revoke", "key_rotated", "device_bound", "key_rejected",
		"reauthenticated", "session_ended", "user_sessions_revoked", "user_created", "user_changed", "user_deleted",
		"policy_created", "policy_changed", "policy_deleted", "application_created", "application_changed",
		"application_deleted", "limits_changed", "unlocked", "second_factor_changed", "setup_link_issued",
		"format_level_raised",
		"backup_started", "import_begun", "user_imported", "session_imported", "import_finished", "import_dropped",
		"cluster_closed", "cluster_moved", "cluster_opened", "write_suppressed", "anonymous_session_evicted", "gap",
	}
}

// FormatKeyFingerprint returns a fingerprint of the state machine as the audit log has it.
func FormatKeyFingerprint(fingerprint uint64) session.KeyFingerprint {
	return session.KeyFingerprint(fmt.Sprintf("%016x", fingerprint))
}
