package session

import (
	"context"
	"io"
	"time"
)

// Backup is what a cluster held at one moment. It keeps memory until Release.
type Backup interface {
	// Save writes the backup, once. The cluster goes on meanwhile.
	Save(w io.Writer) error
	Release()
}

// RestoredSessions says what a restore does with the sessions of a backup.
type RestoredSessions string

const (
	// KeepSessions makes their keys good again, also those of sessions that were ended after the backup.
	KeepSessions RestoredSessions = "keep"
	// DropSessions omits them, so all users log in again. Application keys are kept.
	DropSessions RestoredSessions = "drop"
)

// RestoreOptions of a restore.
type RestoreOptions struct {
	Sessions RestoredSessions // one of the two
	// Extend adds the time since the backup to all deadlines of sessions. Otherwise it counts as time without use.
	Extend bool
	// Move is set for the backup of a cluster whose sessions are moved. "" = the cluster forgets what it holds, and serves
	// when everything is there.
	Move RestoreMove
	// Replace lets a move fill a cluster that holds users or sessions, which it then forgets.
	Replace bool
}

// RestoreMove says what a restore does for a move.
type RestoreMove string

const (
	// CheckForMove reads the backup, says what stands in the way of a move, and changes nothing.
	CheckForMove RestoreMove = "check"
	// FillForMove brings everything, and leaves it to MoveFinish to let the cluster serve. CodeExists: it was moved here
	// before, and the cluster serves it.
	FillForMove RestoreMove = "import"
)

// Restored is what a restore has brought.
type Restored struct {
	Time     time.Time // of the backup
	Users    int       // with an account
	Sessions int
	TimedOut int // sessions left out, because they have timed out since the backup
	// Regained has the first MaxRegained of RegainedTotal entries. It is empty for a move.
	Regained      []RegainedAccess
	RegainedTotal int
	// Origin and Filling are for MoveFinish, after FillForMove.
	Origin  string
	Filling uint64
	Meta
}

// MaxRegained bounds Restored.Regained. The node logs all entries.
const MaxRegained = 1000

// RegainedAccess is an account or an application key that has more access after a restore than before it.
type RegainedAccess struct {
	User      string   `json:"user"`
	SessionID string   `json:"session_id,omitempty"` // of the application key; "" for an account
	Reasons   []string `json:"reasons"`
}

// The reasons of a RegainedAccess.
const (
	RegainRecreated      = "recreated" // the account was deleted or renamed, or never existed in this cluster
	RegainEnabled        = "enabled"
	RegainOlderPassword  = "older_password" // the hash differs, which rehashing also causes
	RegainMoreRoles      = "more_roles"
	RegainApplicationKey = "application_key"
)

// Backups save what a cluster holds, and bring it back.
type Backups interface {
	// Backup fixes everything that was acknowledged before the call. It is for admins and operators.
	Backup(ctx context.Context, c Call) (Backup, error)
	// Restore replaces all that the cluster holds by a backup. It reads the file to its end, or to its first mistake,
	// before it changes anything. It is for operators (Call.Operator). After an error that says so, the cluster serves
	// nobody until a restore succeeds.
	Restore(ctx context.Context, c Call, file io.Reader, o RestoreOptions) (Restored, error)
}
