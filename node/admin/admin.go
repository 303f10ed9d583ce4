// Package admin serves the requests about the cluster as a whole: members, policies, limits, reports and resealing. It
// also does a node's administrative background work: initial values, declared accounts and the memory budget.
package admin

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// Config configures the services. Fields are required unless their comment gives a default.
type Config struct {
	Core         *core.Core
	FSM          *fsm.Machine
	Log          core.Log
	Cluster      Cluster
	Sealing      *sealing.Keyring
	Authorizer   *access.Authorizer
	Hasher       *auth.Hasher
	Users        Users
	Applications Applications
	Sessions     Sessions
	History      HistoryFunc // nil = this node has no readable audit log

	Policies       []session.Policy // created if missing; must include "default"
	AdminPassword  string           // password of the first user, "admin"; "" = do not create it
	Socket         string           // path of the operator socket, for hints in the log
	HasDirectory   bool             // a directory can grant the role admin
	Owner          string           // this node's id if its sessions are node-local; "" = shared by all nodes
	RequestTimeout time.Duration    // a node is not ready after this long without a quorum
	MaxStale       time.Duration    // the same, for local reads

	Monotonic func() time.Duration // time since an arbitrary fixed point
	Logger    *slog.Logger
}

// Admin groups the services of this package, whose methods are safe for concurrent use.
type Admin struct {
	*ClusterService
	*PolicyService
	*ReportService
	*ResealService
	*Readiness
	*Seeder
	*Declarer
	*MemoryReporter

	metrics *stateMetrics
}

// New returns the administrative services of a node.
func New(c Config) *Admin {
	return &Admin{
		ClusterService: &ClusterService{
			core: c.Core, fsm: c.FSM, log: c.Log, cluster: c.Cluster, authorizer: c.Authorizer, owner: c.Owner,
		},
		PolicyService: &PolicyService{core: c.Core, fsm: c.FSM, log: c.Log, authorizer: c.Authorizer},
		ReportService: &ReportService{
			core: c.Core, fsm: c.FSM, authorizer: c.Authorizer, history: c.History,
		},
		ResealService: &ResealService{core: c.Core, fsm: c.FSM, log: c.Log, sealing: c.Sealing, authorizer: c.Authorizer},
		Readiness: &Readiness{
			core: c.Core, fsm: c.FSM, log: c.Log, sealing: c.Sealing, requestTimeout: c.RequestTimeout, maxStale: c.MaxStale,
		},
		Seeder: &Seeder{
			core: c.Core, fsm: c.FSM, cluster: c.Cluster, hasher: c.Hasher, policies: c.Policies, adminPassword: c.AdminPassword,
			socket: c.Socket, hasDirectory: c.HasDirectory, monotonic: c.Monotonic, logger: c.Logger,
		},
		Declarer: &Declarer{
			core: c.Core, fsm: c.FSM, users: c.Users, applications: c.Applications, sessions: c.Sessions, policies: c.Policies,
			logger: c.Logger,
		},
		MemoryReporter: &MemoryReporter{
			core: c.Core, fsm: c.FSM, log: c.Log, cluster: c.Cluster, monotonic: c.Monotonic, logger: c.Logger,
		},

		metrics: &stateMetrics{fsm: c.FSM},
	}
}

// Collectors returns the metrics of the replicated state and of the declared accounts.
func (a *Admin) Collectors() []prometheus.Collector {
	return metric.Set{metric.CollectorFunc(a.metrics.collect), metric.CollectorFunc(a.Declarer.collect)}
}
