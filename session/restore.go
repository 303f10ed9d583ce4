package session

import "time"

// RestoredSessions selects what a restore does with the sessions in a backup.
type RestoredSessions string

const (
	// KeepSessions restores the sessions, including those revoked after the backup was taken.
	KeepSessions RestoredSessions = "keep"
	// DropSessions omits them, so all users log in again. Application keys are kept.
	DropSessions RestoredSessions = "drop"
)

// RestoreOptions configure a restore.
type RestoreOptions struct {
	Sessions RestoredSessions // required
	// Extend adds the time since the backup to all session deadlines. Otherwise it counts as idle time, and
	// a backup that is dated in the future is rejected.
	Extend bool
	// Migration is set when the backup comes from a cluster that is being migrated. If empty, the cluster discards its
	// state and resumes serving once the restore completes.
	Migration MigrationMode
	// Replace lets a migration overwrite a cluster that already has users or sessions.
	Replace bool
}

// MigrationMode selects what a restore does as part of a migration.
type MigrationMode string

const (
	// MigrationCheck reads the backup and reports what would prevent a migration. It changes nothing.
	MigrationCheck MigrationMode = "check"
	// MigrationRestore restores everything, but the cluster serves only after MigrationFinish. It fails with CodeExists if
	// this migration has already completed.
	MigrationRestore MigrationMode = "import"
)

// RestoreResult is the result of a restore.
type RestoreResult struct {
	Time     time.Time // of the backup
	Users    int       // with an account
	Sessions int
	TimedOut int // sessions skipped because they expired since the backup
	// Regained lists the accounts and application keys to which the restore gave back access: at most MaxRegained of
	// RegainedTotal. It is empty for a migration.
	Regained      []RegainedAccess
	RegainedTotal int
	// Origin names the source of the restored data, and RestoreNumber identifies this restore. A migration passes both to
	// the MigrationFinish step.
	Origin        string
	RestoreNumber uint64
	ResponseMeta
}

// MaxRegained bounds RestoreResult.Regained, the list of accounts and keys that regain access by a restore. The node
// logs the full list.
const MaxRegained = 1000

// RegainedAccess is an account or an application key that has more access after a restore than before it.
type RegainedAccess struct {
	User      string   `json:"user"`
	SessionID string   `json:"session_id,omitempty"` // of the application key; "" for an account
	Reasons   []string `json:"reasons"`
}

// The reasons of an RegainedAccess.
const (
	RegainRecreated      = "recreated" // the account was deleted or renamed, or never existed in this cluster
	RegainEnabled        = "enabled"
	RegainOlderPassword  = "older_password" // the hash differs, which rehashing also causes
	RegainMoreRoles      = "more_roles"
	RegainMoreGroups     = "more_groups"
	RegainMoreSites      = "more_sites"
	RegainApplicationKey = "application_key"
)
