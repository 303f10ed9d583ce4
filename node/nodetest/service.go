package nodetest

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Service is the whole session service, for tests that run against several implementations or wrap one.
type Service interface {
	contract.Sessions
	contract.DeviceBinder
	contract.ChallengeAuth
	contract.Users
	contract.Policies
	contract.Applications
	contract.Events
	contract.AdminReports
	contract.Cluster
	contract.Backups
	contract.Migrations
	contract.StateWaiter
	Alter(context.Context, contract.Call, contract.SessionChange) (session.CheckResult, error)
	Preferences(context.Context, contract.Call) (contract.Preferences, error)
	PatchPreferences(context.Context, contract.Call, session.AttributePatch) (session.CheckResult, error)
	FlushTouches(context.Context) error
	Ready(local bool) error
}
