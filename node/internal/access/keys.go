package access

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// Keys finds the session of a key in local state. It enforces audiences and address binding, and reports the reuse of
// superseded keys. Its methods are safe for concurrent use.
type Keys struct {
	core *core.Core
	fsm  *fsm.Machine

	reuse              *reuseReporter
	mismatches         *mismatchCounter
	rejectedDeviceKeys prometheus.Counter
	metrics            metric.Set
}

// NewKeys returns the Keys of a node. monotonic is the time since an arbitrary fixed point.
func NewKeys(c *core.Core, m *fsm.Machine, monotonic func() time.Duration, logger *slog.Logger) *Keys {
	ks := &Keys{core: c, fsm: m, reuse: newReuseReporter(c, logger)}
	mismatches := ks.metrics.CounterVec("address_mismatches_total", "Session keys presented from an address other than "+
		"their login address, by policy: log, strict (rejected).", "bind_address")
	metric.InitSeries(mismatches, string(session.BindLog), string(session.BindStrict))
	ks.mismatches = &mismatchCounter{total: mismatches, monotonic: monotonic, logger: logger}
	ks.rejectedDeviceKeys = ks.metrics.Counter("device_bound_keys_rejected_total",
		"Expired keys of device-bound sessions presented at this node. A cookie may have been stolen.")
	return ks
}

// Collectors returns the metrics of rejected keys.
func (ks *Keys) Collectors() []prometheus.Collector { return ks.metrics }

// keyOfCall selects one of the two keys that a call can carry.
type keyOfCall uint8

func (k keyOfCall) presentedIn(c contract.Call) session.PresentedKey {
	if k == subjectKey {
		return *c.Subject
	}
	return session.PresentedKey{Key: c.Key, Address: c.Address}
}

const (
	callerKey  keyOfCall = iota // Call.Key
	subjectKey                  // Call.Subject, which a service presents
)

// targetKeyOf selects the key of the session that c acts on.
func targetKeyOf(c contract.Call) keyOfCall {
	if c.Subject != nil {
		return subjectKey
	}
	return callerKey
}

// Session finds a key's active session in local state, whatever its audience; see admit. It finds none if the session
// number embedded in the key belongs to another session, or if the key itself has expired. It checks that expiry here
// because the state machine's clock may lag while nothing is written.
func (ks *Keys) Session(k session.Key) (fsm.SessionRecord, bool) {
	r, found := ks.fsm.SessionByKey(k.Hash())
	keyExpired := r.KeyExpiryMS != 0 && r.KeyExpiryMS <= ks.core.NowMS()
	if !found || keyExpired || !k.MatchesSessionNumber(r.Number) {
		return fsm.SessionRecord{}, false
	}
	return r, true
}

// sessionBySupersededKey finds the active session of a rotated key whose grace period is over.
func (ks *Keys) sessionBySupersededKey(k session.Key) (fsm.SessionRecord, bool) {
	r, found := ks.fsm.SessionBySupersededKey(k.Hash())
	return r, found && k.MatchesSessionNumber(r.Number)
}

// sessionAffectedBy finds the session on which a write with a key can have an effect. A superseded key revokes its
// session. If that is device-bound, the key is only reported, and only once.
func (ks *Keys) sessionAffectedBy(k session.Key) (fsm.SessionRecord, bool) {
	if r, active := ks.Session(k); active {
		return r, true
	}
	r, found := ks.sessionBySupersededKey(k)
	if !found {
		return fsm.SessionRecord{}, false
	}
	isReported := ks.fsm.DescribeKey(k.Hash()).IsSuperseded && ks.fsm.IsKeyReuseReported(r.ID)
	return r, !isReported
}

// find looks up the active session of a presented key and enforces its address binding. Under a strict policy a
// mismatch looks like an unknown key.
func (ks *Keys) find(p session.PresentedKey) (fsm.SessionRecord, bool) {
	record, ok := ks.Session(p.Key)
	if !ok || !ks.allowsAddress(record, p.Address) {
		return fsm.SessionRecord{}, false
	}
	return record, true
}

// resolve is find with admit and reuse detection. If the key was already superseded when the request arrived, its use
// is written to the log, which revokes the session, before the caller gets the response for an unknown key. A local
// read does not wait for that write, because there may be no quorum. After an error the use may not be in the log.
func (ks *Keys) resolve(
	ctx context.Context, c contract.Call, which keyOfCall, superseded bool,
) (fsm.SessionRecord, bool, error) {
	p := which.presentedIn(c)
	if record, ok := ks.find(p); ok {
		admitted, err := ks.admit(c, which, record)
		return record, admitted, err
	}
	if !superseded {
		return fsm.SessionRecord{}, false, nil
	}
	rotated, ok := ks.sessionBySupersededKey(p.Key)
	if !ok {
		return fsm.SessionRecord{}, false, nil
	}
	if rotated.KeyExpiryMS != 0 { // device-bound
		ks.rejectedDeviceKeys.Inc()
		if ks.fsm.IsKeyReuseReported(rotated.ID) {
			return fsm.SessionRecord{}, false, nil
		}
	}
	report := ks.reuse.revoke(rotated, p)
	if c.Consistency == contract.Local {
		return fsm.SessionRecord{}, false, nil
	}
	select {
	case <-report.done:
		return fsm.SessionRecord{}, false, report.err
	case <-ctx.Done():
		return fsm.SessionRecord{}, false, contract.ErrOutcomeUnknown()
	}
}

// isValidAt reports whether the session's key is valid as the caller's own key where c arrived.
func isValidAt(c contract.Call, r fsm.SessionRecord) bool {
	return r.Audience == c.Audience && contract.ScopesOfAudience(r.Audience).Has(contract.ScopeSession)
}

// admit reports whether c may use the session r, to which one of its keys belongs. If not, the key is treated as
// unknown. A service presents the keys of its users wherever they logged in, except those of the console, of
// applications and site keys. CodeForbidden: the service may not act under the session's policy.
//
// Admitting the caller's own key also marks its subnet as authenticated.
func (ks *Keys) admit(c contract.Call, which keyOfCall, r fsm.SessionRecord) (bool, error) {
	_, isSiteKey := r.Audience.KeySite()
	switch {
	case which == callerKey && isValidAt(c, r):
		c.MarkAuthenticated(holderOf(&r))
		return true, nil
	case which == callerKey:
		return false, nil
	case r.Audience == session.AudienceConsole || r.Audience == session.AudienceRedis || isSiteKey:
		return false, nil
	case !c.Operator && !ks.fsm.MayActUnderPolicy(c.Key.Hash(), r.Policy):
		if _, isActive := ks.Session(c.Key); !isActive { // it has ended since it was authenticated
			return false, session.ErrUnauthenticated()
		}
		return false, contract.ErrServicePolicyForbidden(r.Policy)
	}
	return true, nil
}

func holderOf(r *fsm.SessionRecord) fairqueue.Principal {
	if r.Confined {
		return fairqueue.Principal{Name: r.User, ServicePolicy: r.Policy}
	}
	return fairqueue.Principal{Name: r.User}
}

// AdmitTarget reports whether to send the key of the session that c acts on to the log. It applies admit and the check
// of the session number, which the state machine cannot, because it sees only the key's hash. An unknown key is not
// sent either, or any client could fill the log. A result of false holds for a linearizable read, because the key or
// the service's policy may just have been added on another node.
func (ks *Keys) AdmitTarget(ctx context.Context, c contract.Call) (bool, error) {
	which := targetKeyOf(c)
	k := which.presentedIn(c).Key
	if r, found := ks.sessionAffectedBy(k); found {
		if admitted, _ := ks.admit(c, which, r); admitted {
			return true, nil
		}
	}
	if err := ks.core.CatchUp(ctx); err != nil {
		return false, err
	}
	if r, found := ks.sessionAffectedBy(k); found {
		return ks.admit(c, which, r)
	}
	return false, nil
}
