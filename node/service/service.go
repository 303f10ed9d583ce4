// Package service answers every protocol's requests: it implements the interfaces of package session over a log of
// commands and the state machine that applies them. It does not know what the log is made of.
package service

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/node/backup"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// Log is the replicated log of commands that a Service runs over.
type Log = core.Log

// Config of a Service. It is copied by New and not changed after. All fields are needed where nothing else is said.
type Config struct {
	RequestTimeout      time.Duration // bounds every request
	MaxStale            time.Duration // how old the data of a local read may be
	CommandBytes        int           // the largest command that the log takes
	AsyncTouches        int           // touches sent without waiting, at once
	LocalAttributeBytes int           // of attributes under policies that leave them to nodes
	// ApplicationValueBytes bounds the value of one session that an application keeps in a form of its own; 0 =
	// session.DefaultApplicationValueBytes.
	ApplicationValueBytes int

	// DeviceCookie is how long the cookie of a device-bound session lives; 0 = session.DefaultDeviceCookie.
	DeviceCookie time.Duration
	EventBytes   int // of the newest events, for those who follow them
	Followers    int // of events, at once

	Attributes session.AttributeLimits // of each session, and of each user's preferences

	Policies      []session.Policy // first values of those that the cluster does not have yet; "default" is among them
	AdminPassword string           // of the first user "admin"; "" = none is made
	Socket        string           // of the operator, for advice in the log

	Hasher           *auth.Hasher
	Authenticators   []auth.Authenticator // that judge users without a password here; Close closes them; nil = none
	Throttle         auth.Throttle
	PlainCredentials bool   // credentials that sessions keep are not sealed
	ReportFailures   bool   // failed log-ins go into the log, for the audit trail
	Owner            string // the id of this node, if it alone serves the sessions that it makes; "" = all nodes do

	BackupKeys encryption.Keyring // encrypt and authenticate backups

	// History tells what the audit trail of this node has about a user or a session, both in their canonical form,
	// whatever the log has done until now. nil = there is no trail that this node can read.
	History func(context.Context, session.HistoryQuery) (session.History, error)

	Monotonic func() time.Duration // time since some fixed moment
	Random    io.Reader
	Logger    *slog.Logger
}

// Service implements the interfaces of package session. Its methods are safe for concurrent use.
type Service struct {
	*backup.Manager

	core    *core.Core
	kv      *kv.Service
	config  Config
	logger  *slog.Logger
	metrics *metrics
	chain   *auth.Chain
	checks  *auth.FairQueue // of passwords that this node checks
	remote  *auth.FairQueue // of those that directories check

	fsm               *fsm.Machine
	log               Log
	cluster           Cluster
	sealing           *sealing.Ring
	reuseDetector     *reuseDetector
	local             *localAttributes
	failures          *loginFailures // nil = they are not reported
	addressMismatches addressMismatches
	heavy             chan struct{} // holds one for each search, history or preview that runs
	following         following
}

// New makes a service over a state machine, the log that the machine follows, and the servers that share it. Whoever
// applies the log calls Applied, Restored and Removed.
func New(c Config, m *fsm.Machine, l Log, servers Cluster, ring *sealing.Ring) *Service {
	if c.DeviceCookie == 0 {
		c.DeviceCookie = session.DefaultDeviceCookie
	}
	c.ApplicationValueBytes = cmp.Or(c.ApplicationValueBytes, session.DefaultApplicationValueBytes)
	s := &Service{
		config: c, logger: c.Logger, metrics: newMetrics(c.Authenticators), fsm: m, log: l, cluster: servers, sealing: ring,
		local: newLocalAttributes(c.LocalAttributeBytes, c.Attributes.AllBytes),
		heavy: newHeavy(),
	}
	s.core = core.New(core.Config{
		RequestTimeout: c.RequestTimeout, MaxStale: c.MaxStale, CommandBytes: c.CommandBytes, AsyncTouches: c.AsyncTouches,
	}, m, l)
	s.kv = kv.New(kv.Config{
		RequestTimeout: c.RequestTimeout, ApplicationValueBytes: c.ApplicationValueBytes, TouchKey: s.touchApplicationKey,
		Monotonic: c.Monotonic, Random: c.Random, Logger: c.Logger,
	}, s.core, m, l)
	s.Manager = backup.New(backup.Config{
		Keys: c.BackupKeys, CommandBytes: c.CommandBytes, Owner: c.Owner, Authorize: s.backupAuthority,
		Members: servers.Members, Sealing: ring, Pause: s.metrics.backupPause, Monotonic: c.Monotonic, Logger: c.Logger,
	}, s.core, m, l)
	s.following = newFollowing(c, m)
	s.checks, s.remote = c.Throttle.NewQueues(c.Hasher)
	s.chain = auth.NewChain(c.Hasher, c.Authenticators, s.authenticated)
	s.reuseDetector = newReuseDetector(s, c.AsyncTouches)
	s.addressMismatches.service = s
	if c.ReportFailures {
		s.failures = newLoginFailures(s)
	}
	return s
}

// Applied is to be called for each entry that the state machine has applied. It does not block.
func (s *Service) Applied(a *fsm.Applied) {
	s.sealing.Applied(a)
	s.following.applied(a, s.fsm.History())
	if a.Emptied {
		s.local.keep(s.alive)
	}
}

// Restored is to be called when a snapshot has taken the place of the state.
func (s *Service) Restored() {
	s.following.restored(s.fsm.Index(), s.fsm.History())
	s.local.keep(s.alive)
}

// Removed is to be called by the state machine for each session that it removes.
func (s *Service) Removed(id session.ID, why fsm.Cause) {
	s.metrics.ended(why.String())
	s.local.drop(id)
}

// Flush reports the failed log-ins that were only counted so far. It waits until all reports have ended, at most until
// ctx does. It comes before the log refuses writes.
func (s *Service) Flush(ctx context.Context) { s.failures.close(ctx) }

// Close lets go of the authenticators, when no request is under way any more.
func (s *Service) Close() { s.chain.Close() }

// Held is what a service holds for others in memory.
type Held struct {
	Touches             int // on their way without anybody waiting
	LocalAttributes     int // sessions with attributes at this node alone
	LocalAttributeBytes int
}

// Held tells what this service holds.
func (s *Service) Held() Held {
	h := Held{Touches: s.core.TouchesInFlight()}
	h.LocalAttributes, h.LocalAttributeBytes = s.local.held()
	return h
}
