package access

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// Authorizer authenticates callers, checks their scopes and touches their sessions. Its methods are safe for concurrent
// use.
type Authorizer struct {
	core      *core.Core
	fsm       *fsm.Machine
	log       core.Log
	keys      *Keys
	passwords *authn.Passwords
	throttle  *authn.Throttle

	sessionRequests *fairqueue.Semaphore
	userRequests    *fairqueue.Semaphore
	userRejections  fairqueue.RejectionPacer // of requests that got no slot
}

// Config holds the dependencies of an Authorizer. All fields are required.
type Config struct {
	Core      *core.Core
	FSM       *fsm.Machine
	Log       core.Log
	Keys      *Keys
	Passwords *authn.Passwords
	Throttle  *authn.Throttle
}

// NewAuthorizer returns the Authorizer of a node.
func NewAuthorizer(c Config) *Authorizer {
	return &Authorizer{
		core: c.Core, fsm: c.FSM, log: c.Log, keys: c.Keys, passwords: c.Passwords, throttle: c.Throttle,
		sessionRequests: fairqueue.NewFlowLimit(maxSessionRequests, "requests of this session"),
		userRequests:    fairqueue.NewFlowLimit(maxUserRequests, "requests of this user"),
	}
}

// Authenticate reads at the consistency of c and finds the caller's session.
func (a *Authorizer) Authenticate(ctx context.Context, c contract.Call) (*Principal, error) {
	if c.Credentials != nil {
		return a.authenticateByPassword(ctx, c)
	}
	if !c.Operator && c.Key.IsZero() {
		return nil, ErrKeyMissing()
	}
	superseded := a.keys.SupersededAtArrival(ctx, c)
	if err := a.takeRequestSlotEarly(ctx, c.Key); err != nil {
		return nil, err
	}
	point, err := a.core.AwaitReadConsistency(ctx, c)
	if err != nil {
		return nil, contract.AsError("read", err)
	}
	p := &Principal{call: c, point: point, superseded: superseded}
	if c.Operator {
		return p, nil
	}
	p.hash = c.Key.Hash()
	record, ok, err := a.keys.resolve(ctx, c, callerKey, superseded.caller)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, session.ErrUnauthenticated()
	}
	p.record = record
	if err := a.takeRequestSlot(ctx, &p.record); err != nil {
		return nil, err
	}
	p.superseded.caller = false // the key is valid, even if it looked superseded by this node's clock
	return p, nil
}

// authenticateByPassword authenticates credentials that are valid for this call only. They go through the same
// throttle, queue and audit as a login. Later commands carry the verified user version, which the state machine checks
// again.
func (a *Authorizer) authenticateByPassword(ctx context.Context, c contract.Call) (*Principal, error) {
	if c.Operator || !c.Key.IsZero() || c.Subject != nil {
		return nil, session.Invalid("Credentials", "are used in place of a key and cannot be combined with one")
	}
	given, err := c.Credentials.Normalize()
	if err != nil {
		return nil, err
	}
	checked, err := a.passwords.Check(
		ctx,
		authn.PasswordCheck{User: given.User, Password: given.Password, Digest: given.Digest, Address: c.Address},
	)
	if err != nil {
		return nil, err
	}
	a.throttle.RefundSuccessful(ctx, checked.Attempt)
	if given.Digest == nil {
		a.passwords.Rehash(ctx, given.Password, checked)
	}
	roles := checked.Account.Roles
	if checked.Account.Name == "" {
		if roles = checked.Roles; len(roles) == 0 {
			roles = []session.Role{session.RoleUser}
		}
	}
	record := fsm.SessionRecord{User: given.User, Roles: roles}
	if err := a.takeRequestSlot(ctx, &record); err != nil { // only now, or any client could take the user's slots
		return nil, err
	}
	return &Principal{
		call: c, point: core.ReadPoint{Index: a.log.AppliedIndex(), TimeMS: a.core.NowMS()},
		record:   record,
		verified: &fsmpb.VerifiedUser{User: given.User, UserVersion: checked.Account.Version, External: checked.External},
	}, nil
}

// Authorize authenticates the caller with a linearizable read, requires a scope and touches its session.
func (a *Authorizer) Authorize(ctx context.Context, c contract.Call, needed contract.Scope) (*Principal, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	return a.AuthorizeRead(ctx, c, needed)
}

// AuthorizeRead is Authorize at the consistency of c, for read-only requests. A local read touches nothing.
func (a *Authorizer) AuthorizeRead(ctx context.Context, c contract.Call, needed contract.Scope) (*Principal, error) {
	p, err := a.Authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := p.Require(needed); err != nil {
		return nil, err
	}
	if err := a.TouchCallerIfUse(ctx, p); err != nil {
		return nil, err
	}
	return p, nil
}

// AuthorizeWrite is Authorize for a request that consists of one command. The state machine authorizes the caller at
// the entry's time and touches its session, so a caller known to this node needs no read index. It falls back to a read
// if the caller is unknown or lacks the scope here (it may just have changed on another node), or if its address
// differs from the login address.
func (a *Authorizer) AuthorizeWrite(ctx context.Context, c contract.Call, needed contract.Scope) (*Principal, error) {
	if c.Operator {
		return &Principal{call: c}, nil
	}
	if record, ok := a.keys.Session(c.Key); ok && isValidAt(c, record) && !IsAddressMismatch(record, c.Address) {
		p := &Principal{call: c, record: record, hash: c.Key.Hash(), superseded: a.keys.SupersededAtArrival(ctx, c)}
		if p.Has(needed) {
			c.MarkAuthenticated(holderOf(&p.record))
			return p, nil
		}
	}
	return a.Authorize(ctx, c, needed)
}

// AuthorizeWithoutQuorum authorizes the caller from this node's local state, after a brief attempt to catch up. It
// touches nothing.
func (a *Authorizer) AuthorizeWithoutQuorum(ctx context.Context, c contract.Call, needed contract.Scope) error {
	if c.Operator {
		return nil
	}
	if c.Key.IsZero() {
		return ErrKeyMissing()
	}
	superseded := a.keys.SupersededAtArrival(ctx, c).caller
	readable, cancel := context.WithTimeout(ctx, contract.ElectionRetryAfter)
	defer cancel()
	_, _ = a.core.AwaitLinearizable(readable) // catch up if there is a quorum
	c.Consistency = contract.Local
	record, ok, _ := a.keys.resolve(ctx, c, callerKey, superseded) // a local read waits for no write
	if !ok && a.fsm.MigrationPhase() == fsm.PhaseRestoring {
		return a.core.CheckNotMigrating() // the key may not have been restored yet
	}
	if !ok {
		return session.ErrUnauthenticated()
	}
	return (&Principal{call: c, record: record}).Require(needed)
}

// AuthorizeDuringMigration is Authorize that accepts the operator socket even during a migration: no other caller could
// replace a lost member or take the backup then.
func (a *Authorizer) AuthorizeDuringMigration(
	ctx context.Context, c contract.Call, needed contract.Scope,
) (*Principal, error) {
	if !c.Operator {
		return a.Authorize(ctx, c, needed)
	}
	point, err := a.core.AwaitReadAllowingMigration(ctx, contract.Call{})
	if err != nil {
		return nil, contract.AsError("read", err)
	}
	return &Principal{call: c, point: point}, nil
}

// Refresh repeats the authentication of a long-lived caller from local state, and moves p to the current time. It
// returns CodeUnauthenticated if the key is no longer valid.
func (a *Authorizer) Refresh(p *Principal) error {
	if p.call.Operator {
		return nil
	}
	record, ok := a.keys.Session(p.call.Key)
	if !ok {
		return session.ErrUnauthenticated()
	}
	p.record = record
	p.point.TimeMS = a.core.NowMS()
	return nil
}
