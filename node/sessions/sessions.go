// Package sessions serves the requests about sessions: login, check and touch, attributes, rotation, delegation, device
// binding, lists and revocation. It turns them into reads and log commands; the state machine decides their outcome.
package sessions

import (
	"io"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// Config configures the services. Fields are required unless their comment gives a default.
type Config struct {
	Core       *core.Core
	FSM        *fsm.Machine
	Log        core.Log
	Sealing    *sealing.Keyring
	Authorizer *access.Authorizer
	Keys       *access.Keys
	Passwords  *authn.Passwords
	Throttle   *authn.Throttle

	Attributes          contract.AttributeLimits // per session, and per user's preferences
	LocalAttributeBytes int                      // memory limit for node-local attributes
	PlainCredentials    bool                     // do not seal contract.CredentialsAttribute
	DeviceCookie        time.Duration            // cookie lifetime of a device-bound session
	Owner               string                   // this node's id if its sessions are node-local; "" = shared by all nodes
	Cluster             core.Membership
	ProviderPrefixes    []string // of the names of the users of identity providers; nil = none

	Monotonic func() time.Duration // time since a fixed moment
	Random    io.Reader
	Logger    *slog.Logger
}

// Sessions groups the services of this package, whose methods are safe for concurrent use. It owns the node-local
// attributes, for which the code that applies the log must call OnRemove and OnReplace.
type Sessions struct {
	*LoginService
	*CheckService
	*AttributeService
	*RotationService
	*DelegationService
	*DeviceService
	*ListService
	*RevocationService
	*RevalidationService

	fsm      *fsm.Machine
	local    *localAttributes
	metrics  *metrics
	logger   *slog.Logger
	quotaLog loglimit.Limiter
}

// New returns the session services of a node.
func New(c Config) *Sessions {
	metrics := newMetrics()
	local := newLocalAttributes(c.LocalAttributeBytes, c.Attributes.TotalBytes)
	responses := &responder{
		core: c.Core, fsm: c.FSM, sealing: c.Sealing, local: local, turns: newAttributeTurns(c.Core, c.FSM, local),
		deviceCookie: c.DeviceCookie,
	}
	credentials := &credentialSealer{
		core: c.Core, sealing: c.Sealing, keys: c.Keys, limits: c.Attributes, plainCredentials: c.PlainCredentials,
	}
	keyRate := &keyRateLimiter{now: c.Monotonic, logger: c.Logger, refilledAt: map[string]time.Duration{}}
	return &Sessions{
		LoginService: &LoginService{
			core: c.Core, fsm: c.FSM, log: c.Log, sealing: c.Sealing, authorizer: c.Authorizer, keys: c.Keys,
			passwords: c.Passwords, throttle: c.Throttle, responses: responses, credentials: credentials, local: local,
			limits: c.Attributes, owner: c.Owner, random: c.Random, logins: metrics.logins,
			providerPrefixes: c.ProviderPrefixes, tokenSharing: fairqueue.NewFlowLimit(1, "logins of this user"),
		},
		CheckService: &CheckService{core: c.Core, fsm: c.FSM, authorizer: c.Authorizer, responses: responses},
		AttributeService: &AttributeService{
			core: c.Core, fsm: c.FSM, sealing: c.Sealing, authorizer: c.Authorizer, keys: c.Keys, responses: responses,
			credentials: credentials, local: local, limits: c.Attributes,
		},
		RotationService: &RotationService{
			core: c.Core, fsm: c.FSM, sealing: c.Sealing, authorizer: c.Authorizer, passwords: c.Passwords, throttle: c.Throttle,
			responses: responses, keyRate: keyRate, random: c.Random, logger: c.Logger,
		},
		DelegationService: &DelegationService{
			core: c.Core, fsm: c.FSM, authorizer: c.Authorizer, responses: responses, keyRate: keyRate, random: c.Random,
		},
		DeviceService: &DeviceService{
			core: c.Core, fsm: c.FSM, sealing: c.Sealing, responses: responses, deviceCookie: c.DeviceCookie, random: c.Random,
			keyRate: keyRate, logger: c.Logger,
		},
		ListService: &ListService{
			core: c.Core, fsm: c.FSM, authorizer: c.Authorizer, owner: c.Owner, largePages: newLargePageSlots(),
		},
		RevocationService: &RevocationService{
			core: c.Core, fsm: c.FSM, authorizer: c.Authorizer, keys: c.Keys, owner: c.Owner,
			scans: fairqueue.NewProcessorSemaphore("long revocations"),
		},
		RevalidationService: &RevalidationService{
			core: c.Core, fsm: c.FSM, lease: c.Core.NewTaskLease("revalidation", c.Cluster),
		},

		fsm: c.FSM, local: local, metrics: metrics, logger: c.Logger,
	}
}

// OnRemove must be called for each session that the state machine removes.
func (s *Sessions) OnRemove(id session.ID, cause fsm.SessionEndCause) {
	s.metrics.ended.WithLabelValues(cause.String()).Inc()
	s.local.drop(id)
}

// OnApply must be called for each applied entry. It logs the users who are at their memory quota.
func (s *Sessions) OnApply(a *fsm.ApplyResult) {
	for _, ended := range a.Ended {
		if ended.Cause == fsm.CauseQuota {
			s.quotaLog.Log(s.logger, slog.LevelWarn, "evicted",
				"evicted sessions of a user at its memory quota", slog.String("user", ended.User),
				slog.Time("evicted_at", a.WallOffset.Time(a.ClockMS))) // a restart replays old entries
		}
	}
}

// OnReplace must be called after a snapshot or a restore has replaced the sessions without removing each of them.
func (s *Sessions) OnReplace() {
	s.local.retain(func(id session.ID) bool {
		_, exists := s.fsm.SessionByID(id)
		return exists
	})
}

// DefragmentLocalAttributes moves the node-local attributes, so that they keep few spans of Go's heap in use.
func (s *Sessions) DefragmentLocalAttributes() { s.local.defragment() }

// LocalAttributeUsage returns the number of sessions with node-local attributes, and their size in bytes.
func (s *Sessions) LocalAttributeUsage() (sessions, bytes int) { return s.local.usage() }
