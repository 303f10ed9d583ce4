package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/internal/activity"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/challenge"
	"github.com/hydrastore/hydrastore/fsm/internal/declaredkey"
	"github.com/hydrastore/hydrastore/fsm/internal/idempotency"
	"github.com/hydrastore/hydrastore/fsm/internal/lease"
	"github.com/hydrastore/hydrastore/fsm/internal/logouttoken"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/fsm/internal/seenuser"
	"github.com/hydrastore/hydrastore/fsm/internal/setuplink"
	"github.com/hydrastore/hydrastore/fsm/internal/staging"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/throttle"
)

// tables are the parts of the state that have their own package. Each owns its records, and expires, snapshots and
// restores them.
type tables struct {
	activity     *activity.Table
	applications *appdb.Table
	budget       *budget.Table
	challenges   *challenge.Table
	declaredKeys *declaredkey.Table
	idempotency  *idempotency.Table
	leases       *lease.Table
	logoutTokens *logouttoken.Table
	seals        *seal.Table
	seenUsers    *seenuser.Table
	setupLinks   *setuplink.Table
	staging      *staging.Table
	throttle     *throttle.Table
}

// registerTables creates the empty tables. A new table needs a line here, and a field above if other code uses it.
func (s *state) registerTables() {
	r, env := &s.registry, &s.Env
	s.activity = table.Register(r, activity.New(env, causeNames[:], func() int { return s.sessions.n }))
	s.budget = table.Register(r, budget.New(env))
	s.applications = table.Register(r, appdb.New(env, sessionKeys{s}, s.budget, s.listeners))
	s.challenges = table.Register(r, challenge.New(env))
	s.declaredKeys = table.Register(r, &declaredkey.Table{})
	s.idempotency = table.Register(r, idempotency.New(env, s.budget))
	s.leases = table.Register(r, lease.New(env))
	s.logoutTokens = table.Register(r, logouttoken.New(env))
	s.seals = table.Register(r, seal.New(env, s.migration.isImportingSealKey))
	s.seenUsers = table.Register(r, seenuser.New(env))
	s.setupLinks = table.Register(r, setuplink.New(env))
	s.staging = table.Register(r, staging.New(env))
	s.throttle = table.Register(r, throttle.New(env, s.budget, s.activity))
}
