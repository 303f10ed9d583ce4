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
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/events"
	"github.com/hydrastore/hydrastore/node/raftlog"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/webhook"
	"github.com/hydrastore/hydrastore/node/wiring"
	"github.com/hydrastore/hydrastore/session"
)

// Throttle limits password attempts. Failures are counted in the replicated state.
type Throttle = auth.LoginThrottle

// Sealing configures the encryption of sealed attributes.
type Sealing = auth.SealingConfig

// PeerTLS names the PEM files with which nodes authenticate each other.
type PeerTLS = cluster.TLSFiles

// Clock is a node's local clock. Tests replace it.
type Clock = raftlog.Clock

// SystemClock returns the machine's clock.
func SystemClock() Clock { return raftlog.SystemClock() }

// Config configures a Node. Start from DefaultConfig. New copies it.
type Config struct {
	// Cluster configures the data directory, addresses, join list and peer security. New sets its FormatLevel,
	// SharedSettings, Fatal and Logger.
	Cluster cluster.Config

	// Store holds the log instead of a Raft cluster; of Cluster, only Dir, Name, APIAddress and SentinelAddress are then
	// used. Shutdown closes it if it is an io.Closer. Default: none.
	Store storelog.Store
	// StoreClocks means that Store has no clock, so the servers' clocks must be synchronized.
	StoreClocks bool
	// StoreSweep is how often Store is scanned for records orphaned by stopped servers. A sweep reads the whole store.
	// Default 6 h.
	StoreSweep time.Duration

	// Version is the software version shown to operators.
	Version string

	// RequestTimeout bounds how long a request waits for a leader, a quorum or an index. A longer one survives longer
	// elections; a shorter one fails faster. Default 5 s.
	RequestTimeout time.Duration
	// MaxStale is the maximum age of the data behind a local read. A longer one keeps local reads working through longer
	// quorum losses, at the cost of accepting keys revoked meanwhile. Default 5 s.
	MaxStale time.Duration

	// DeviceCookie is the cookie lifetime of a device-bound session. A shorter one limits the use of a stolen cookie, but
	// each refresh needs a signature, and browsers sign only about six times in nine minutes. Default 5 min.
	DeviceCookie time.Duration

	// MemoryBytes is the memory that this node may use. The smallest node determines the cluster's budget. Default 0:
	// this node does not limit the budget.
	MemoryBytes int64

	// Limits bounds queues and batches.
	Limits Limits

	// Attributes limits the size of session attributes. Higher limits cost memory on every node. It should be equal on all
	// nodes. Default 4 KiB per value and 16 KiB in total.
	Attributes contract.AttributeLimits

	// ApplicationValueBytes bounds one value that an application stores. It should be equal on all nodes. Default 4 MiB.
	ApplicationValueBytes int

	// Policies are created if the cluster does not have them yet. "default" is always included.
	Policies []session.Policy
	// AdminPassword is the password of the user "admin", created by the first leader if there is no admin yet; "" = none.
	AdminPassword string
	// Accounts are the applications and API keys that this node applies to the cluster before it is ready.
	Accounts []DeclaredAccount
	// Socket is the path of the operator socket, for hints in the log.
	Socket string

	// Throttle limits password attempts.
	Throttle Throttle

	// SessionsAtNode makes sessions node-local: only the node that created a session accepts, lists and counts it. It must
	// be equal on all nodes. Default: every node serves all sessions.
	SessionsAtNode bool

	// Audit configures the audit log. New sets its CheckpointFile, Node and Logger. Default: none.
	Audit audit.Config

	// Webhook configures the receiver of events. It must be equal on all nodes. Default: none.
	Webhook webhook.Config

	// Sealing configures the encryption of sealed attributes.
	Sealing Sealing

	// PasswordRules apply to new passwords.
	PasswordRules passwordpolicy.Rules
	// SetupPage is the URL or path that setup links open; "" = the node issues none.
	SetupPage string
	// ProviderPrefixes begin the names of the users of identity providers. A trusted login under such a name needs an
	// account.
	ProviderPrefixes []string
	// Hashing sets the cost of new password hashes and how many are computed concurrently.
	Hashing auth.HasherConfig

	// Authenticators check the passwords of users who have none in the cluster. Shutdown closes them.
	// Default: none.
	Authenticators []auth.Authenticator

	// Clock and Random default to the system's; tests replace them.
	Clock  Clock
	Random io.Reader
	// HeapGapBytes is fsm.Options.HeapGapBytes. It defaults to the runtime's measurement; tests replace it.
	HeapGapBytes func() int64
	// HeapBytes is fsm.Options.HeapBytes, with the same default.
	HeapBytes func() int64

	// Logger defaults to slog.Default(). Registerer receives the node's metrics; nil = none.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// Fatal is called at most once when the node cannot continue; the process must exit. Required.
	Fatal func(error)
}

// Limits bounds a node's queues and buffers. Zero fields take their default.
type Limits struct {
	QueueCommands   int // queued writes before more are rejected; default 65,536
	QueueBytes      int // bytes of those writes; default 256 MiB
	BatchCommands   int // commands in one batch and in one log entry; default 1,024
	BatchBytes      int // bytes in one batch and in one log entry; default 256 KiB
	BatchesInFlight int // this node's pending batches, of which one application gets half; default 16
	InboxBatches    int // batches waiting at the leader; default 1,024

	// Touches that are acknowledged but not yet replicated, of which one caller gets half. Further ones are written
	// synchronously. Default 16,384.
	PendingTouches int
	// How long those wait for their batch; default 250 ms. It must be far below the 10 s that their sessions have left.
	TouchInterval time.Duration

	LocalAttributeBytes int // memory for node-local attributes; default 64 MiB
	EventBytes          int // buffer of recent events for subscribers; default 16 MiB
	Subscribers         int // open event streams; default 256
}

// DefaultConfig returns the defaults documented on the fields of Config.
func DefaultConfig() Config {
	return Config{
		Cluster: cluster.DefaultConfig(), Version: "dev", RequestTimeout: 5 * time.Second, MaxStale: 5 * time.Second,
		DeviceCookie: contract.DefaultDeviceCookie,
		Limits:       DefaultLimits(), Attributes: contract.DefaultAttributeLimits(),
		ApplicationValueBytes: contract.DefaultApplicationValueBytes, Throttle: auth.DefaultLoginThrottle(),
		Policies: []session.Policy{contract.DefaultPolicy()},
	}
}

// DefaultLimits returns the defaults documented on the fields of Limits.
func DefaultLimits() Limits {
	return Limits{
		QueueCommands: 65_536, QueueBytes: 256 << 20, BatchCommands: 1_024, BatchBytes: 256 << 10,
		BatchesInFlight: 16, InboxBatches: 1_024, PendingTouches: 16_384, TouchInterval: 250 * time.Millisecond,
		LocalAttributeBytes: 64 << 20, EventBytes: events.DefaultBytes, Subscribers: 256,
	}
}

// serviceConfig derives the service's configuration.
func (c Config) serviceConfig(node string, hasher *auth.Hasher, logger *slog.Logger) wiring.Config {
	owner := ""
	if c.SessionsAtNode {
		owner = node
	}
	return wiring.Config{
		RequestTimeout: c.RequestTimeout, MaxStale: c.MaxStale, DeviceCookie: c.DeviceCookie,
		CommandBytes:   batching.Limits{BatchBytes: c.Limits.BatchBytes}.MaxCommandBytes(),
		PendingTouches: c.Limits.PendingTouches, TouchInterval: c.Limits.TouchInterval,
		LocalAttributeBytes: c.Limits.LocalAttributeBytes, EventBytes: c.Limits.EventBytes,
		MaxSubscribers: c.Limits.Subscribers,
		Attributes:     c.Attributes, ApplicationValueBytes: c.ApplicationValueBytes,
		Policies: c.Policies, AdminPassword: c.AdminPassword, Socket: c.Socket,
		PasswordRules: c.PasswordRules, SetupPage: c.SetupPage, ProviderPrefixes: c.ProviderPrefixes,
		Hasher: hasher, Authenticators: c.Authenticators, Throttle: c.Throttle, PlainCredentials: c.Sealing.PlainCredentials,
		ReportFailures: c.Audit.File != "", Owner: owner, BackupKeys: c.Cluster.EncryptionKeys, SpoolDir: c.Cluster.Dir,
		Monotonic: c.Clock.Monotonic, Random: c.Random, Logger: logger,
	}
}

// raftLogConfig derives the Raft log's configuration.
func (c Config) raftLogConfig() raftlog.Config {
	l := c.Limits
	return raftlog.Config{
		Cluster: c.Cluster, Version: c.Version, RequestTimeout: c.RequestTimeout, Clock: c.Clock, Logger: c.Logger,
		Limits: raftlog.Limits{
			Limits: batching.Limits{
				QueueCommands: l.QueueCommands, QueueBytes: l.QueueBytes, BatchCommands: l.BatchCommands, BatchBytes: l.BatchBytes,
				BatchesInFlight: l.BatchesInFlight,
			},
			InboxBatches: l.InboxBatches,
		},
	}
}

// withDefaults returns c with defaults for unset fields.
func (c Config) withDefaults() Config {
	if c.Clock == nil {
		c.Clock = SystemClock()
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	if c.HeapBytes == nil {
		c.HeapBytes = heapBytes
	}
	if c.HeapGapBytes == nil {
		c.HeapGapBytes = heapGapBytes
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.Limits = c.Limits.withDefaults()
	if c.Store != nil {
		c.Limits.BatchBytes = min(c.Limits.BatchBytes, storelog.MaxBatchBytes)
	}
	if c.Sealing.Params == (auth.Argon2Params{}) {
		c.Sealing.Params = auth.DefaultSealKeyArgon2Params()
	}
	if !hasPolicy(c.Policies, session.DefaultPolicyName) {
		c.Policies = append([]session.Policy{contract.DefaultPolicy()}, c.Policies...)
	}
	c.Cluster.FormatLevel = fsm.SupportedFormatLevel
	c.Cluster.SharedSettings = c.formatClusterWideSettings()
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
	for _, f := range []struct{ value, fallback *int }{
		{&l.QueueCommands, &d.QueueCommands}, {&l.QueueBytes, &d.QueueBytes},
		{&l.BatchCommands, &d.BatchCommands}, {&l.BatchBytes, &d.BatchBytes},
		{&l.BatchesInFlight, &d.BatchesInFlight},
		{&l.InboxBatches, &d.InboxBatches}, {&l.PendingTouches, &d.PendingTouches}, {&l.LocalAttributeBytes,
			&d.LocalAttributeBytes}, {&l.EventBytes, &d.EventBytes}, {&l.Subscribers, &d.Subscribers},
	} {
		if *f.value <= 0 {
			*f.value = *f.fallback
		}
	}
	if l.TouchInterval <= 0 {
		l.TouchInterval = d.TouchInterval
	}
	return l
}

// Validate returns an error for the first invalid setting. cluster.Open validates Cluster.
func (c Config) Validate() error {
	switch {
	case c.Fatal == nil:
		return session.Invalid("fatal", "a handler for fatal errors is required")
	case c.RequestTimeout < 100*time.Millisecond:
		return session.Invalid("request_timeout", "%v is too short for an election: at least 100ms", c.RequestTimeout)
	case c.Limits.BatchBytes > cluster.MaxEntryBytes/2:
		return session.Invalid(
			"limits.batch_bytes", "%d is more than half of the largest log entry (%d)", c.Limits.BatchBytes,
			cluster.MaxEntryBytes,
		)
	case c.DeviceCookie < contract.MinDeviceCookie || c.DeviceCookie > contract.MaxDeviceCookie:
		return session.Invalid(
			"device_cookie", "must be between %v and %v", contract.MinDeviceCookie, contract.MaxDeviceCookie,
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
		if err := contract.ValidatePolicy(p); err != nil {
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
		return c.PasswordRules.Validate(c.AdminPassword)
	}
	return nil
}
