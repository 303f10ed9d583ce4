package authn

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// Passwords verifies passwords and digests, locally or at a directory, and then the second factor. Its methods are safe
// for concurrent use.
type Passwords struct {
	core           *core.Core
	fsm            *fsm.Machine
	sealing        *sealing.Keyring
	throttle       *Throttle
	challenges     *Challenges
	factors        *SecondFactors
	hasher         *auth.Hasher
	authenticators []auth.Authenticator
	logger         *slog.Logger

	chain        *auth.AuthenticatorChain
	localChecks  *auth.PasswordCheckQueue // passwords that this node checks
	remoteChecks *auth.DirectoryQueues    // passwords that directories check
	failures     *failureReporter         // nil = not reported
	metrics      *metrics

	challengeQuota *challengeQuota
}

// PasswordCheck is one password attempt.
type PasswordCheck struct {
	User     string // folded
	Password string
	Digest   *session.PasswordDigest // instead of the password; nil = none
	Address  netip.Addr              // invalid = unknown
	// Service is the service or admin that relays the attempt for its client; "" = none. It can name any Address, so its
	// failures must not count against the logins that reach the cluster in another way.
	Service string

	Proof     session.SecondFactorProof
	Policy    string           // of the session to create or renew; "" = none, or the user's first
	Audience  session.Audience // where the request arrived
	SessionID []byte           // of the session to renew; nil = none
	// ConfirmsSession marks a check that grants nothing by itself, because the caller is already authenticated as the
	// User. It needs no second factor.
	ConfirmsSession bool
}

// PasswordResult is the result of a successful password check.
type PasswordResult struct {
	auth.Result
	Account fsm.UserRecord // the user record that the password was checked against; zero = none
	Attempt *fsmpb.Attempt // to refund to the login throttle; nil = none was counted

	resumed       *factorToken // the pending login that stood for the password; nil = none
	SecondFactor  bool         // one was verified; false = the user needs none
	RecoveryCodes []string     // of a first factor that the check enrolled
}

// WrapError returns err, a later failure of the request, as a contract.EnrolledError if the check enrolled a factor.
func (r *PasswordResult) WrapError(err error) error {
	if len(r.RecoveryCodes) == 0 {
		return err
	}
	return &contract.EnrolledError{Err: err, RecoveryCodes: r.RecoveryCodes}
}

// Check counts the attempt in the login throttle, reads the user, and compares the password or passes it to a
// directory; see verifyCredentials for the second factor. ctx must end with the request. On success the result has the
// attempt, which the next command or the Throttle must refund. Unknown and disabled users take the same time as others.
// Errors: CodeUnauthenticated; CodeThrottled and CodeOverloaded, for which nothing was compared.
func (pw *Passwords) Check(ctx context.Context, c PasswordCheck) (PasswordResult, error) {
	checked, err := pw.checkInQueue(ctx, c)
	if !IsSecondFactorOutstanding(err) {
		pw.metrics.countAttempt(err)
	}
	if session.CodeOf(err) == session.CodeThrottled {
		pw.reportFailure(c, fsmpb.LoginFailed_REASON_THROTTLED)
	}
	return checked, err
}

func (pw *Passwords) checkInQueue(ctx context.Context, c PasswordCheck) (PasswordResult, error) {
	queue := pw.queueFor(c)
	caller := auth.Caller{Address: c.Address, User: c.User, Service: c.Service}
	caller.LastUser, caller.Known = pw.fsm.LastUserOfNetwork(c.Address)
	if !queue.HasRunningCheck(caller) {
		// a running check counts toward the throttle for now, but may yet succeed
		if err := pw.throttle.check(ctx, c); err != nil {
			return PasswordResult{}, err
		}
	}
	done, err := queue.Acquire(ctx, caller)
	if err != nil {
		return PasswordResult{}, contract.AsError("wait in password queue", err)
	}
	defer done()
	checked, err := pw.verifyCredentials(auth.WithCaller(contract.WithoutTurns(ctx), caller), c)
	if err != nil {
		if !IsSecondFactorOutstanding(err) {
			queue.CountFailure(caller)
		}
		return PasswordResult{}, err
	}
	queue.CountSuccess(caller)
	// A successful attempt counts toward the login throttle until the request refunds it, so the user's next check must
	// wait. Other callers must not: the user can make the rest of the request slow.
	context.AfterFunc(ctx, queue.Exclude(caller))
	return checked, nil
}

// queueFor predicts from local state whether this node or a directory will check the password.
func (pw *Passwords) queueFor(c PasswordCheck) *auth.PasswordCheckQueue {
	account, _ := Account(pw.fsm, c.User)
	if c.Digest != nil || pw.chain.IsLocal(account.PasswordHash) {
		return pw.localChecks
	}
	return pw.remoteChecks.For(c.User)
}

// verifyCredentials verifies the password, or the token of a pending login, and then the second factor. Every use of a
// password comes through here, so no protocol can avoid the second factor (docs/adr/0111).
func (pw *Passwords) verifyCredentials(ctx context.Context, c PasswordCheck) (PasswordResult, error) {
	verifyFirstFactor := pw.verifyPassword
	if c.Proof.Token != "" {
		verifyFirstFactor = pw.resumePendingLogin
	}
	checked, err := verifyFirstFactor(ctx, c)
	if err != nil || c.ConfirmsSession {
		return checked, err
	}
	factors := pw.fsm.SecondFactors(c.User)
	if factors == nil && checked.resumed == nil && !pw.factors.mayEnroll(c) {
		if pw.factors.Required(c.User, slices.Concat(checked.Policies, []string{c.Policy})...) {
			pw.throttle.Refund(ctx, checked.Attempt)
			return PasswordResult{}, contract.ErrEnrollmentRequired()
		}
		return checked, nil
	}
	checked.RecoveryCodes, err = pw.factors.verify(ctx, c, checked, factors)
	switch {
	case err == nil:
		checked.SecondFactor = true
		return checked, nil
	case errors.Is(err, contract.ErrWrongSecondFactor()): // the attempt stays counted
		pw.failures.report(c.User, c.Address, fsmpb.LoginFailed_REASON_SECOND_FACTOR)
	default:
		pw.throttle.Refund(ctx, checked.Attempt) // the network does not become known
	}
	if rejected, ok := errors.AsType[*session.Error](err); ok && rejected.Field == session.FieldCode {
		err = pw.promptForSecondFactor(ctx, c, checked, rejected)
	}
	return PasswordResult{}, err
}

// verifyPassword verifies a password or digest. The caller holds a queue slot.
func (pw *Passwords) verifyPassword(ctx context.Context, c PasswordCheck) (PasswordResult, error) {
	if err := pw.throttle.check(ctx, c); err != nil { // again, for attempts made while queued
		return PasswordResult{}, err
	}
	if c.Digest != nil {
		return pw.verifyDigest(ctx, c)
	}
	attempt, err := pw.throttle.takeAttempt(ctx, c)
	if err != nil {
		return PasswordResult{}, err
	}
	user, _ := Account(pw.fsm, c.User)
	began := time.Now()
	verdict, err := pw.chain.Authenticate(ctx, c.User, user.PasswordHash, c.Password)
	isOfProvider := err == nil && user.Pin != session.Pin{} // a directory has another user of this name
	wrong := session.CodeOf(err) == session.CodeUnauthenticated || isOfProvider
	isLocal := pw.chain.IsLocal(user.PasswordHash)
	switch {
	case wrong, err == nil && user.Disabled:
		pw.reportFailure(c, pw.failureReason(user, wrong))
		return PasswordResult{}, contract.ErrWrongCredentials()
	case isLocal && !verdict.Checked && hasTimedOut(ctx, began): // it has only waited for a hash slot
		pw.throttle.Refund(ctx, attempt)
	case ctx.Err() != nil: // the attempt stays counted, or a client that disconnects could cause checks without limit
	case !verdict.Checked && (session.CodeOf(err) == session.CodeUnavailable ||
		session.CodeOf(err) == session.CodeOverloaded):
		// The password was not checked. If one directory rejected it and another is down, the attempt still counts; otherwise
		// an attacker could guess against the first without limit.
		pw.throttle.Refund(ctx, attempt)
	}
	if err != nil {
		return PasswordResult{}, contract.AsError("verify password", err)
	}
	return PasswordResult{Result: verdict, Account: user, Attempt: attempt}, nil
}

// reportFailure records a failed login in the audit log, with the name if it is that of a known user.
func (pw *Passwords) reportFailure(c PasswordCheck, reason fsmpb.LoginFailed_Reason) {
	if !pw.fsm.IsKnownUser(c.User) {
		c.User = ""
	}
	pw.failures.report(c.User, c.Address, reason)
}

// failureReason returns the reason for the audit log. The caller never sees it.
func (pw *Passwords) failureReason(user fsm.UserRecord, wrongPassword bool) fsmpb.LoginFailed_Reason {
	switch {
	case wrongPassword && !pw.chain.IsLocal(user.PasswordHash):
		return fsmpb.LoginFailed_REASON_DIRECTORY
	case !wrongPassword:
		return fsmpb.LoginFailed_REASON_DISABLED
	case user.Name == "":
		return fsmpb.LoginFailed_REASON_UNKNOWN_USER
	case user.PasswordHash == "":
		return fsmpb.LoginFailed_REASON_NO_PASSWORD
	}
	return fsmpb.LoginFailed_REASON_PASSWORD
}

// Rehash upgrades what is stored for a just-verified password: an outdated hash, or a missing MD5 verifier. It runs
// after the request has succeeded; after a failure the next login retries.
func (pw *Passwords) Rehash(ctx context.Context, password string, checked PasswordResult) {
	if checked.resumed != nil { // the password was verified in an earlier request
		return
	}
	upgrade := &fsmpb.UpgradePassword{User: checked.Account.Name, ExpectedVersion: checked.Account.Version}
	var err error
	if checked.Outdated {
		upgrade.PasswordHash, err = pw.hasher.Hash(ctx, password)
	}
	if err == nil && checked.Account.MD5Login && len(checked.Account.Verifier) == 0 && !checked.External {
		upgrade.Md5Verifier, err = pw.sealing.SealPasswordMD5(checked.Account.Name, password)
	}
	if upgrade.PasswordHash != "" || len(upgrade.Md5Verifier) > 0 {
		_, _, err = pw.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_UpgradePassword{UpgradePassword: upgrade}})
	}
	if err != nil {
		pw.logger.Debug(
			"failed to upgrade a password hash or verifier; the next login retries",
			slog.Any("error", err),
		)
	}
}

// Flush reports the failed logins that are still only counted, and waits for all reports or until ctx is done. Call it
// before the log stops accepting writes.
func (pw *Passwords) Flush(ctx context.Context) { pw.failures.close(ctx) }

// Close closes the authenticators. No check may be in flight.
func (pw *Passwords) Close() { pw.chain.Close() }
