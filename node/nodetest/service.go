package nodetest

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// Service is the whole session service, for tests that run against several implementations or wrap one.
type Service interface {
	session.Sessions
	session.Devices
	session.Proofs
	session.Users
	session.Policies
	session.Applications
	session.Events
	session.Overview
	session.Cluster
	session.Backups
	session.Moves
	Alter(context.Context, session.Call, session.Alteration) (session.Checked, error)
	Preferences(context.Context, session.Call) (session.Preferences, error)
	PatchPreferences(context.Context, session.Call, session.AttributePatch) (session.Checked, error)
	Ready(local bool) error
}
