// Package service handles the requests of all protocols. It implements the interfaces of package session over a log of
// commands and the state machine that applies them, regardless of how the log is stored.
package service

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/node/backup"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// Log is the replicated command log that a Service submits its writes to.
type Log = core.Log

// Config configures a Service. New copies it. Fields are required unless their comment gives a default.
type Config struct {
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
	Authenticators   []auth.Authenticator // for users without a local password; closed by Close; nil = none
	Throttle         auth.LoginThrottle
	PlainCredentials bool   // do not seal the credentials stored in sessions
	ReportFailures   bool   // submit failed logins for the audit log
	Owner            string // this node's id if its sessions are node-local; "" = shared by all nodes

	BackupKeys encryption.Keyring // encrypt and authenticate backups

	// History queries this node's audit log. The query's user is in canonical form. The result covers everything
	// applied so far. nil = this node has no readable audit log.
	History func(context.Context, session.HistoryQuery) (session.EventHistoryPage, error)

	Monotonic func() time.Duration // time since an arbitrary fixed point
	Random    io.Reader
	Logger    *slog.Logger
}

// Service implements the interfaces of package session. Its methods are safe for concurrent use.
type Service struct {
	*backup.Manager

	core         *core.Core
	kv           *kv.Service
	config       Config
	logger       *slog.Logger
	metrics      *metrics
	chain        *auth.AuthenticatorChain
	localChecks  *auth.PasswordCheckQueue // passwords that this node checks
	remoteChecks *auth.PasswordCheckQueue // passwords that directories check

	fsm               *fsm.Machine
	log               Log
	cluster           Cluster
	sealing           *sealing.Keyring
	reuseDetector     *keyReuseDetector
	local             *nodeLocalAttributeStore
	failures          *loginFailureReporter // nil = not reported
	addressMismatches addressMismatchCounter
	querySlots        chan struct{} // semaphore for searches, histories and previews
	subscriptions     sessionEventHub
}

// New returns a Service that reads from m and writes through l. servers are the nodes that share the log. The code that
// applies the log must call OnApply, OnRestore and OnRemove.
func New(c Config, m *fsm.Machine, l Log, servers Cluster, ring *sealing.Keyring) *Service {
	if c.DeviceCookie == 0 {
		c.DeviceCookie = contract.DefaultDeviceCookie
	}
	c.ApplicationValueBytes = cmp.Or(c.ApplicationValueBytes, contract.DefaultApplicationValueBytes)
	s := &Service{
		config: c, logger: c.Logger, metrics: newMetrics(c.Authenticators), fsm: m, log: l, cluster: servers, sealing: ring,
		local:      newNodeLocalAttributeStore(c.LocalAttributeBytes, c.Attributes.TotalBytes),
		querySlots: newQuerySlots(),
	}
	s.core = core.New(core.Config{
		RequestTimeout: c.RequestTimeout, MaxStale: c.MaxStale, CommandBytes: c.CommandBytes,
		PendingTouches: c.PendingTouches, TouchInterval: c.TouchInterval,
	}, m, l)
	s.kv = kv.New(kv.Config{
		RequestTimeout: c.RequestTimeout, ApplicationValueBytes: c.ApplicationValueBytes, TouchKey: s.touchApplicationKey,
		Monotonic: c.Monotonic, Random: c.Random, Logger: c.Logger,
	}, s.core, m, l)
	s.Manager = backup.New(backup.Config{
		Keys: c.BackupKeys, CommandBytes: c.CommandBytes, Owner: c.Owner, Authorize: s.authorizeBackup,
		Members: servers.Members, Sealing: ring, Pause: s.metrics.backupPause, Monotonic: c.Monotonic, Logger: c.Logger,
	}, s.core, m, l)
	s.subscriptions = newSessionEventHub(c, m)
	s.localChecks, s.remoteChecks = c.Throttle.NewPasswordCheckQueues(c.Hasher)
	s.chain = auth.NewAuthenticatorChain(c.Hasher, c.Authenticators, s.recordAuthentication)
	s.reuseDetector = newKeyReuseDetector(s)
	s.addressMismatches.service = s
	if c.ReportFailures {
		s.failures = newLoginFailureReporter(s)
	}
	return s
}

// OnApply must be called for each entry that the state machine has applied. It does not block.
func (s *Service) OnApply(a *fsm.ApplyResult) {
	s.sealing.OnApply(a)
	s.subscriptions.onApply(a, s.fsm.RestoreGeneration())
	if a.Emptied {
		s.local.retain(s.sessionExists)
	}
}

// OnRestore must be called after a snapshot has replaced the state.
func (s *Service) OnRestore() {
	s.subscriptions.onRestore(s.fsm.Index(), s.fsm.RestoreGeneration())
	s.local.retain(s.sessionExists)
}

// OnRemove must be called for each session that the state machine removes.
func (s *Service) OnRemove(id session.ID, cause fsm.SessionEndCause) {
	s.metrics.countSessionEnd(cause.String())
	s.local.drop(id)
}

// Flush writes the pending touches, reports the failed logins that are still only counted, and waits for both or until
// ctx is done. Later touches are synchronous. Call it before the log stops accepting writes.
func (s *Service) Flush(ctx context.Context) {
	if unwritten := s.core.CloseTouches(ctx); unwritten > 0 {
		s.logger.Warn("stopping with touches that may not be replicated; their sessions keep the previous recorded use",
			slog.Int("touches", unwritten))
	}
	s.failures.close(ctx)
}

// Close closes the authenticators. No request may be in flight.
func (s *Service) Close() { s.chain.Close() }

// Usage describes the node-local state that a service holds in memory.
type Usage struct {
	Touches             int // acknowledged but not yet replicated
	LocalAttributes     int // sessions with node-local attributes
	LocalAttributeBytes int
}

// Usage returns the service's current usage.
func (s *Service) Usage() Usage {
	h := Usage{Touches: s.core.PendingTouches()}
	h.LocalAttributes, h.LocalAttributeBytes = s.local.usage()
	return h
}
