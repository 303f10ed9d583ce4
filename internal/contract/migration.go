package contract

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// SealsField is the Error.Field while nodes are still deriving seal keys. The caller should retry.
const SealsField = "seals"

// Migrations closes and reopens clusters for a migration. The sessions are transferred as a backup: see Backups. It is
// for operators on the node's Unix socket (Call.Operator).
type Migrations interface {
	MigrationStatus(ctx context.Context, c Call) (session.MigrationStatus, error)
	// Migrate performs a step. It returns CodeConflict if the current phase does not allow it.
	Migrate(ctx context.Context, c Call, s session.MigrationStep) (session.MigrationStatus, error)
}

// ErrOperatorOnly rejects a request that requires an operator on the node's Unix socket.
func ErrOperatorOnly() error {
	return &session.Error{
		Code:    session.CodeForbidden,
		Message: "only an operator may do this, over the node's own Unix socket (api.socket)",
	}
}
