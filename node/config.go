package node

import (
	"crypto/rand"
	"io"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/events"
	"github.com/hydrastore/hydrastore/node/raftlog"
	"github.com/hydrastore/hydrastore/node/service"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/webhook"
	"github.com/hydrastore/hydrastore/session"
)

// Throttle bounds how often passwords may be tried. Wrong ones are counted in the replicated state.
type Throttle = auth.Throttle

// Sealing is what sealed attributes are sealed with.
type Sealing = auth.Sealing

// PeerTLS names the PEM files with which nodes authenticate each other.
type PeerTLS = cluster.TLSFiles

// Clock is a node's own sense of time, replaced in tests.
type Clock = raftlog.Clock

// SystemClock returns the machine's clock.
func SystemClock() Clock { return raftlog.SystemClock() }

// Config of a Node. Start from DefaultConfig; it is copied by New and not changed after.
type Config struct {
	// Cluster holds the node's place in the cluster: folder, addresses, join list, peer security. New fills in its
	// FormatLevel, Terms, Fatal and Logger.
	Cluster cluster.Config

	// Store keeps the log in place of a Raft cluster. Of Cluster only Dir, Name and APIAddress count then. Shutdown closes
	// it if it is an io.Closer. Default: none.
	Store storelog.Store
	// StoreClocks says that Store has no clock of its own: the servers' clocks must agree.
	StoreClocks bool
	// StoreSweep is how often leftovers of stopped servers are looked for in Store, which reads it whole. Default 6 h.
	StoreSweep time.Duration

	// Version of the software, shown to operators.
	Version string

	// RequestTimeout bounds every request: how long it waits for a leader, a majority, an index. Longer rides out longer
	// elections; shorter tells callers earlier. Default 5 s.
	RequestTimeout time.Duration
	// MaxStale is how old the data of a local read may be. Longer keeps local reads going through longer losses of the
	// majority, at the cost of accepting keys that were revoked meanwhile. Default 5 s.
	MaxStale time.Duration

	// DeviceCookie is how long the cookie of a device-bound session lives. Shorter ends a stolen one sooner; browsers sign
	// some six times in nine minutes. Default 5 min.
	DeviceCookie time.Duration

	// MemoryBytes is the memory that this node may use. The smallest node determines the cluster's budget. Default 0:
	// this node does not limit the budget.
	MemoryBytes int64

	// Limits of queues and batches.
	Limits Limits

	// Attributes are what sessions may keep. Higher limits cost memory on every node. All nodes should say the same.
	// Default 4 KiB a value and 16 KiB in all.
	Attributes session.AttributeLimits

	// ApplicationValueBytes bounds what an application saves of one session in a form of its own. All nodes should say the
	// same. Default 4 MiB.
	ApplicationValueBytes int

	// Policies are the first values of policies that the cluster does not have yet. "default" is always among them.
	Policies []session.Policy
	// AdminPassword is the password of the user "admin", created by the first leader if there is no admin yet; "" = none.
	AdminPassword string
	// Socket is the operator's, which advice in the log names.
	Socket string

	// Throttle bounds how often passwords may be tried.
	Throttle Throttle

	// SessionsAtNode gives each session to the node that made it: only that node accepts its key, lists it and counts
	// it. All nodes must say the same. Default: every node serves all sessions.
	SessionsAtNode bool

	// Audit is the trail of who did what. Only File, Nodes and QueueLines are its owner's to set. Default: none.
	Audit audit.Config

	// Webhook is who is sent the events. All nodes need the same. Default: nobody.
	Webhook webhook.Config

	// Sealing is what sealed attributes are sealed with.
	Sealing Sealing

	// Hashing are the costs of new password hashes and how many are computed at once.
	Hashing auth.Config

	// Authenticators outside of the cluster judge users that have no password here, in this order. Shutdown closes them.
	// Default: none.
	Authenticators []auth.Authenticator

	// Clock and Random are the machine's by default; tests replace them.
	Clock  Clock
	Random io.Reader

	// Logger receives what operators should know; default slog.Default(). Registerer takes the node's metrics; nil = none.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// Fatal is called at most once when the node cannot go on; the process must end. Required.
	Fatal func(error)
}

// Limits bound what a node holds for others. Zero fields take their default.
type Limits struct {
	QueueCommands   int // writes waiting on this node before others are refused; default 65,536
	QueueBytes      int // bytes of those writes; default 256 MiB
	WaitingReads    int // reads waiting for one read index before others are refused; default 65,536
	BatchCommands   int // commands in one batch and in one log entry; default 1,024
	BatchBytes      int // bytes in one batch and in one log entry; default 256 KiB
	BatchesInFlight int // batches of this node on their way at once; default 1: the next fills meanwhile
	// log entries of the leader on their way at once; default 1: more made smaller entries and more flushes
	EntriesInFlight int
	InboxBatches    int // batches waiting at the leader; default 1,024
	AsyncTouches    int // touches sent without waiting, at once; default 4,096

	LocalAttributeBytes int // bytes of attributes under policies that leave them to nodes; default 64 MiB
	EventBytes          int // bytes of the newest events, for those who follow them; default 16 MiB
	Followers           int // of events, at once; default 256
}

// DefaultConfig returns the defaults that the fields of Config name.
func DefaultConfig() Config {
	return Config{
		Cluster: cluster.DefaultConfig(), Version: "dev", RequestTimeout: 5 * time.Second, MaxStale: 5 * time.Second,
		DeviceCookie: session.DefaultDeviceCookie,
		Limits:       DefaultLimits(), Attributes: session.DefaultAttributeLimits(),
		ApplicationValueBytes: session.DefaultApplicationValueBytes, Throttle: auth.DefaultThrottle(),
		Policies: []session.Policy{session.DefaultPolicy()},
	}
}

// DefaultLimits returns the defaults that the fields of Limits name.
func DefaultLimits() Limits {
	return Limits{
		QueueCommands: 65_536, QueueBytes: 256 << 20, WaitingReads: 65_536, BatchCommands: 1_024, BatchBytes: 256 << 10,
		BatchesInFlight: 1, EntriesInFlight: 1,
		InboxBatches: 1_024, AsyncTouches: 4_096, LocalAttributeBytes: 64 << 20,
		EventBytes: events.DefaultBytes, Followers: 256,
	}
}

// service gives what the service of a node needs of c.
func (c Config) service(node string, hasher *auth.Hasher, logger *slog.Logger) service.Config {
	owner := ""
	if c.SessionsAtNode {
		owner = node
	}
	return service.Config{
		RequestTimeout: c.RequestTimeout, MaxStale: c.MaxStale, DeviceCookie: c.DeviceCookie,
		CommandBytes:        batching.Limits{BatchBytes: c.Limits.BatchBytes}.MaxCommandBytes(),
		AsyncTouches:        c.Limits.AsyncTouches,
		LocalAttributeBytes: c.Limits.LocalAttributeBytes, EventBytes: c.Limits.EventBytes, Followers: c.Limits.Followers,
		Attributes: c.Attributes, ApplicationValueBytes: c.ApplicationValueBytes,
		Policies: c.Policies, AdminPassword: c.AdminPassword, Socket: c.Socket,
		Hasher: hasher, Authenticators: c.Authenticators, Throttle: c.Throttle, PlainCredentials: c.Sealing.PlainCredentials,
		ReportFailures: c.Audit.File != "", Owner: owner, BackupKeys: c.Cluster.EncryptionKeys,
		Monotonic: c.Clock.Monotonic, Random: c.Random, Logger: logger,
	}
}

// raftlog gives what the log needs of c.
func (c Config) raftlog() raftlog.Config {
	l := c.Limits
	return raftlog.Config{
		Cluster: c.Cluster, Version: c.Version, RequestTimeout: c.RequestTimeout, Clock: c.Clock, Logger: c.Logger,
		Limits: raftlog.Limits{
			Limits: batching.Limits{
				QueueCommands: l.QueueCommands, QueueBytes: l.QueueBytes, BatchCommands: l.BatchCommands, BatchBytes: l.BatchBytes,
				BatchesInFlight: l.BatchesInFlight, Patient: true,
			},
			WaitingReads: l.WaitingReads, EntriesInFlight: l.EntriesInFlight, InboxBatches: l.InboxBatches,
		},
	}
}

// filled completes c with what absent fields mean.
func (c Config) filled() Config {
	if c.Clock == nil {
		c.Clock = SystemClock()
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.Limits = c.Limits.withDefaults()
	if c.Store != nil {
		c.Limits.BatchBytes = min(c.Limits.BatchBytes, storelog.MaxBatchBytes)
	}
	if c.Sealing.Params == (auth.Params{}) {
		c.Sealing.Params = auth.DefaultSealParams()
	}
	if !hasPolicy(c.Policies, session.DefaultPolicyName) {
		c.Policies = append([]session.Policy{session.DefaultPolicy()}, c.Policies...)
	}
	c.Cluster.FormatLevel = fsm.SupportedFormatLevel
	c.Cluster.Terms = c.terms()
	c.Cluster.Fatal = c.Fatal
	c.Cluster.Logger = c.Logger
	return c
}

func hasPolicy(policies []session.Policy, name string) bool {
	for _, p := range policies {
		if p.Name == name {
			return true
		}
	}
	return false
}

func (l Limits) withDefaults() Limits {
	d := DefaultLimits()
	for _, f := range []struct{ value, standard *int }{
		{&l.QueueCommands, &d.QueueCommands}, {&l.QueueBytes, &d.QueueBytes}, {&l.WaitingReads, &d.WaitingReads},
		{&l.BatchCommands, &d.BatchCommands}, {&l.BatchBytes, &d.BatchBytes},
		{&l.BatchesInFlight, &d.BatchesInFlight}, {&l.EntriesInFlight, &d.EntriesInFlight},
		{&l.InboxBatches, &d.InboxBatches}, {&l.AsyncTouches, &d.AsyncTouches}, {&l.LocalAttributeBytes,
			&d.LocalAttributeBytes}, {&l.EventBytes, &d.EventBytes}, {&l.Followers, &d.Followers},
	} {
		if *f.value <= 0 {
			*f.value = *f.standard
		}
	}
	return l
}

// Validate tells the first setting that cannot work. The cluster's own settings are judged by cluster.Open.
func (c Config) Validate() error {
	switch {
	case c.Fatal == nil:
		return session.Invalid("fatal", "a handler for fatal errors is needed")
	case c.RequestTimeout < 100*time.Millisecond:
		return session.Invalid("request_timeout", "%v is too short for an election: at least 100ms", c.RequestTimeout)
	case c.Limits.BatchBytes > cluster.MaxEntryBytes/2:
		return session.Invalid(
			"limits.batch_bytes", "%d is more than half of the largest log entry (%d)", c.Limits.BatchBytes,
			cluster.MaxEntryBytes,
		)
	case c.DeviceCookie < session.MinDeviceCookie || c.DeviceCookie > session.MaxDeviceCookie:
		return session.Invalid(
			"device_cookie", "must be between %v and %v", session.MinDeviceCookie, session.MaxDeviceCookie,
		)
	case c.MaxStale <= 0:
		return session.Invalid("max_stale", "must be positive")
	}
	if err := c.Attributes.Validate(); err != nil {
		return err
	}
	if err := c.Throttle.Validate(); err != nil {
		return err
	}
	if err := c.Sealing.Validate(); err != nil {
		return err
	}
	for _, p := range c.Policies {
		if err := p.Validate(); err != nil {
			return err
		}
	}
	if err := c.Audit.Validate(); err != nil {
		return session.Invalid("audit", "%v", err)
	}
	if err := c.Webhook.Validate(); err != nil {
		return session.Invalid("webhook", "%v", err)
	}
	if c.AdminPassword != "" {
		return session.ValidatePassword(c.AdminPassword)
	}
	return nil
}
