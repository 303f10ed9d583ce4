package nodetest

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// Service is the whole session service, for tests that run against several implementations or wrap one.
type Service interface {
	session.Sessions
	session.DeviceBinder
	session.ChallengeAuth
	session.Users
	session.Policies
	session.Applications
	session.Events
	session.AdminReports
	session.Cluster
	session.Backups
	session.Migrations
	Alter(context.Context, session.Call, session.SessionChange) (session.CheckResult, error)
	Preferences(context.Context, session.Call) (session.Preferences, error)
	PatchPreferences(context.Context, session.Call, session.AttributePatch) (session.CheckResult, error)
	FlushTouches(context.Context) error
	Ready(local bool) error
}
