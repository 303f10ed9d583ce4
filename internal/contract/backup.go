package contract

import (
	"context"
	"io"

	"github.com/hydrastore/hydrastore/session"
)

// Backup is a point-in-time copy of a cluster's state. It retains memory until Release.
type Backup interface {
	// WriteBackup writes the backup. Call it at most once. The cluster keeps serving meanwhile.
	WriteBackup(w io.Writer) error
	Release()
}

// Backups saves and restores the state of a cluster.
type Backups interface {
	// Backup captures all writes acknowledged before the call. It is for admins and operators.
	Backup(ctx context.Context, c Call) (Backup, error)
	// Restore replaces the cluster's state with a backup. It reads and validates the whole file before it changes
	// anything. It is for operators (Call.Operator). Some errors state that the cluster will not serve until a restore
	// succeeds.
	Restore(ctx context.Context, c Call, file io.Reader, o session.RestoreOptions) (session.RestoreResult, error)
}
