package sessions

import (
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/session"
)

// A user may obtain keyBurst keys without a password at once, and then one every keyInterval.
const (
	keyBurst    = 1000
	keyInterval = time.Second
)

// keyRateLimiter limits each user's delegations, hand-offs and rotations at this node. They cost the client nothing,
// and each adds lines to the audit log, so one user could otherwise rotate its evidence away. It has a token bucket
// for each share (access.ShareOf), stored as the time at which it is full again. It is safe for concurrent use.
type keyRateLimiter struct {
	now    func() time.Duration
	logger *slog.Logger
	log    loglimit.Limiter

	mu         sync.Mutex
	refilledAt map[string]time.Duration // by share
	prunedAt   time.Duration
}

// take is takeForSession for the target. Calls by services and admins for another session are not counted.
func (l *keyRateLimiter) take(t *access.Target) error {
	if t.ServiceCaller() != nil {
		return nil
	}
	return l.takeForSession(t.Session())
}

// takeForSession counts a new key that a session requests, or returns CodeThrottled.
func (l *keyRateLimiter) takeForSession(r *fsm.SessionRecord) error {
	return l.takeFromShare(r, access.ShareOf(r))
}

// takeForDevice is takeForSession for a refresh. These have their own bucket, which needs a bound device.
func (l *keyRateLimiter) takeForDevice(r *fsm.SessionRecord) error {
	return l.takeFromShare(r, access.ShareOf(r)+"\x00devices")
}

// takeForRotation is take for a rotation. proof is nil unless it is a reauthentication. These have their own bucket, so
// that a stolen key cannot prevent the one that its revocation needs.
func (l *keyRateLimiter) takeForRotation(t *access.Target, proof *fsmpb.Reauthentication) error {
	if proof != nil && t.ServiceCaller() == nil {
		return l.takeFromShare(t.Session(), access.ShareOf(t.Session())+"\x00reauthentications")
	}
	return l.take(t)
}

// takeForHandoff is takeForSession for a hand-off. A page can embed any number of them, and must not thereby keep its
// visitor from opening other sites.
func (l *keyRateLimiter) takeForHandoff(r *fsm.SessionRecord, h contract.SiteHandoff) error {
	if h.Embedded && !r.Confined {
		return l.takeFromShare(r, access.ShareOfSites(r.User))
	}
	return l.takeForSession(r)
}

func (l *keyRateLimiter) takeFromShare(r *fsm.SessionRecord, share string) error {
	if l.allow(share) {
		return nil
	}
	l.log.Log(l.logger, slog.LevelWarn, "throttled", "throttled a user who requests new keys too often",
		slog.String("user", r.User))
	return &session.Error{
		Code: session.CodeThrottled, RetryAfter: keyInterval,
		Message: "this user has made too many delegations, hand-offs and key rotations; retry later",
	}
}

func (l *keyRateLimiter) allow(share string) bool {
	const pruneInterval = time.Minute
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if now-l.prunedAt > pruneInterval {
		maps.DeleteFunc(l.refilledAt, func(_ string, at time.Duration) bool { return at <= now })
		l.prunedAt = now
	}
	refilledAt := max(l.refilledAt[share], now) + keyInterval
	if refilledAt-now > keyBurst*keyInterval {
		return false
	}
	l.refilledAt[share] = refilledAt
	return true
}
