// Package wiring builds the services of a node over a log and its state machine, and passes the log's notifications on
// to them. It handles no request itself. It is separate from package node so that tests can use the services without
// linking Raft.
package wiring

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/node/accounts"
	"github.com/hydrastore/hydrastore/node/admin"
	"github.com/hydrastore/hydrastore/node/apps"
	"github.com/hydrastore/hydrastore/node/backup"
	"github.com/hydrastore/hydrastore/node/events"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/node/sessions"
	"github.com/hydrastore/hydrastore/session"
)

// Log is the replicated command log that the services submit their writes to.
type Log = core.Log

// Config configures the services. Fields are required unless their comment gives a default.
type Config struct {
	FSM     *fsm.Machine
	Log     Log           // the log that FSM applies
	Cluster admin.Cluster // the nodes that share the log
	Sealing *sealing.Keyring

	RequestTimeout      time.Duration // bounds every request
	MaxStale            time.Duration // maximum age of the data behind a local read
	CommandBytes        int           // the largest command that the log accepts
	PendingTouches      int           // maximum touches that are acknowledged but not yet replicated
	TouchInterval       time.Duration // how long those wait for their batch
	LocalAttributeBytes int           // memory limit for node-local attributes
	// ApplicationValueBytes bounds one value that an application stores; 0 = contract.DefaultApplicationValueBytes.
	ApplicationValueBytes int

	// DeviceCookie is the cookie lifetime of a device-bound session; 0 = contract.DefaultDeviceCookie.
	DeviceCookie   time.Duration
	EventBytes     int // size of the buffer of recent events
	MaxSubscribers int // maximum open event streams

	Attributes contract.AttributeLimits // per session, and per user's preferences

	Policies      []session.Policy // created if missing; must include "default"
	AdminPassword string           // password of the first user, "admin"; "" = do not create it
	Socket        string           // path of the operator socket, for hints in the log

	Hasher           *auth.Hasher
	PasswordRules    passwordpolicy.Rules
	SetupPage        string               // see accounts.Config
	ProviderPrefixes []string             // see sessions.Config
	Authenticators   []auth.Authenticator // for users without a local password; closed by Close; nil = none
	Throttle         auth.LoginThrottle
	PlainCredentials bool   // do not seal the credentials stored in sessions
	ReportFailures   bool   // submit failed logins for the audit log
	Owner            string // this node's id if its sessions are node-local; "" = shared by all nodes

	BackupKeys encryption.Keyring // encrypt and authenticate backups
	SpoolDir   string             // see backup.Config

	History admin.HistoryFunc // nil = this node has no readable audit log

	Monotonic func() time.Duration // time since an arbitrary fixed point
	Random    io.Reader
	Logger    *slog.Logger
}

// Services holds the services of one node. Their methods together implement the interfaces of package contract, so a
// protocol can declare the ones that it uses, whichever service has them.
type Services struct {
	*sessions.Sessions
	*accounts.Accounts
	*apps.ApplicationService
	*admin.Admin
	*events.Hub
	*backup.Manager
	*authn.Challenges
	*authn.Rechecks

	core       *core.Core
	sealing    *sealing.Keyring
	passwords  *authn.Passwords
	kv         *kv.Service
	collectors []prometheus.Collector
	logger     *slog.Logger
}

// New returns the services. The code that applies the log must call OnApply, OnRestore and OnRemove.
func New(c Config) *Services {
	base := core.New(core.Config{
		RequestTimeout: c.RequestTimeout, MaxStale: c.MaxStale, CommandBytes: c.CommandBytes,
		PendingTouches: c.PendingTouches, TouchInterval: c.TouchInterval, Logger: c.Logger,
	}, c.FSM, c.Log)
	authentication := authn.Config{
		Core: base, FSM: c.FSM, Log: c.Log, Sealing: c.Sealing,
		Hasher: c.Hasher, Authenticators: c.Authenticators, Limits: c.Throttle, ReportFailures: c.ReportFailures,
		Monotonic: c.Monotonic, Random: c.Random, Logger: c.Logger,
	}
	passwords := authn.NewPasswords(authentication)
	throttle := authn.NewThrottle(authentication)
	keys := access.NewKeys(base, c.FSM, c.Monotonic, c.Logger)
	authorizer := access.NewAuthorizer(access.Config{
		Core: base, FSM: c.FSM, Log: c.Log, Keys: keys, Passwords: passwords, Throttle: throttle,
	})

	s := &Services{core: base, sealing: c.Sealing, passwords: passwords, logger: c.Logger}
	s.Challenges = authn.NewChallenges(authentication)
	s.Rechecks = authn.NewRechecks(authentication, c.Cluster)
	s.Sessions = sessions.New(sessions.Config{
		Core: base, FSM: c.FSM, Log: c.Log, Sealing: c.Sealing,
		Authorizer: authorizer, Keys: keys, Passwords: passwords, Throttle: throttle, ProviderPrefixes: c.ProviderPrefixes,
		Attributes: c.Attributes, LocalAttributeBytes: c.LocalAttributeBytes, PlainCredentials: c.PlainCredentials,
		DeviceCookie: cmp.Or(c.DeviceCookie, contract.DefaultDeviceCookie), Owner: c.Owner, Cluster: c.Cluster,
		Monotonic: c.Monotonic, Random: c.Random, Logger: c.Logger,
	})
	s.Accounts = accounts.New(accounts.Config{
		Core: base, FSM: c.FSM, Log: c.Log, Sealing: c.Sealing,
		Authorizer: authorizer, Passwords: passwords, Throttle: throttle,
		SecondFactors: authn.NewSecondFactors(authentication), Hasher: c.Hasher,
		PasswordRules: c.PasswordRules, SetupPage: c.SetupPage,
		Owner: c.Owner, Random: c.Random, Logger: c.Logger,
	})
	s.kv = newKV(c, base, authorizer)
	s.ApplicationService = apps.New(apps.Config{
		Core: base, FSM: c.FSM, Log: c.Log, KV: s.kv,
		Authorizer: authorizer, Sessions: s.Sessions, Random: c.Random,
	})
	s.Admin = admin.New(admin.Config{
		Core: base, FSM: c.FSM, Log: c.Log, Cluster: c.Cluster, Sealing: c.Sealing,
		Authorizer: authorizer, Hasher: c.Hasher,
		Users: s.Accounts, Applications: s.ApplicationService, Sessions: s.Sessions, History: c.History,
		Policies: c.Policies, AdminPassword: c.AdminPassword, Socket: c.Socket, HasDirectory: len(c.Authenticators) > 0,
		Owner: c.Owner, RequestTimeout: c.RequestTimeout, MaxStale: c.MaxStale, Monotonic: c.Monotonic, Logger: c.Logger,
	})
	s.Hub = events.NewHub(events.Config{
		Core: base, FSM: c.FSM, Log: c.Log, Authorizer: authorizer,
		BufferBytes: c.EventBytes, MaxSubscribers: c.MaxSubscribers,
	})
	var backupMetrics metric.Set
	s.Manager = newBackups(c, base, authorizer, &backupMetrics)
	s.collectors = slices.Concat(base.Collectors(), passwords.Collectors(), keys.Collectors(),
		s.Sessions.Collectors(), s.Admin.Collectors(), s.Hub.Collectors(), s.kv.Collectors(), backupMetrics)
	return s
}

func newKV(c Config, base *core.Core, authorizer *access.Authorizer) *kv.Service {
	return kv.New(kv.Config{
		RequestTimeout:        c.RequestTimeout,
		ApplicationValueBytes: cmp.Or(c.ApplicationValueBytes, contract.DefaultApplicationValueBytes),
		TouchKey:              authorizer.TouchApplicationKey,
		Monotonic:             c.Monotonic, Random: c.Random, Logger: c.Logger,
	}, base, c.FSM, c.Log)
}

// newBackups returns the backup service, and adds its metrics to the set.
func newBackups(c Config, base *core.Core, authorizer *access.Authorizer, metrics *metric.Set) *backup.Manager {
	authorize := func(ctx context.Context, call contract.Call) (*fsmpb.Caller, error) {
		p, err := authorizer.AuthorizeDuringMigration(ctx, call, contract.ScopeBackup)
		if err != nil {
			return nil, err
		}
		return p.Caller(contract.ScopeBackup), nil
	}
	pause := metrics.DurationHistogram("backup_pause_seconds",
		"How long writes waited at this node while the snapshot for a backup was taken.")
	return backup.New(backup.Config{
		Keys: c.BackupKeys, CommandBytes: c.CommandBytes, Owner: c.Owner, SpoolDir: c.SpoolDir, Authorize: authorize,
		Members: c.Cluster.Members, Sealing: c.Sealing, Pause: pause, Monotonic: c.Monotonic, Logger: c.Logger,
	}, base, c.FSM, c.Log)
}
