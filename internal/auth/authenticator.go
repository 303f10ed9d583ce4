package auth

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// GrantedPermissions holds the permissions that an external authenticator assigns to an authenticated user.
type GrantedPermissions struct {
	// Policies that the user may log in under; the first is the default. nil means unspecified.
	Policies []string
	// Roles of the session, sorted, if the user has no account. nil means the role user.
	Roles []session.Role
	// Info is the user's e-mail address and groups, in canonical form.
	Info session.UserInfo
	// ValidFor is when the user's sessions end without another confirmation; 0 = DefaultConfirmationLifetime.
	ValidFor time.Duration
	// RecheckIn is when a Rechecker is asked for that confirmation; 0 = never.
	RecheckIn time.Duration
}

// Authenticator checks passwords against an external system. Its methods are safe for concurrent use.
type Authenticator interface {
	// Name returns a one-word name for logs and metrics, which is unique among a node's authenticators.
	Name() string
	// Authenticate checks a case-folded user name and a non-empty password. It returns soon after ctx is done. It returns
	// ErrRejected if the user is unknown or not allowed, or the password is wrong. Any other error means that the check
	// could not be completed; it wraps ErrTimedOut if the external system may have checked the password.
	Authenticate(ctx context.Context, user, password string) (GrantedPermissions, error)
	// MaxConcurrency returns how many calls of Authenticate can run without waiting for each other, at least 1.
	MaxConcurrency() int
	// GrantsRoles reports whether Authenticate can grant a role other than session.RoleUser.
	GrantsRoles() bool
	// Close releases idle resources. Calls in progress run to completion.
	Close()
}

// ErrRejected means that the user is unknown or not allowed, or that the password is wrong.
var ErrRejected = errors.New("user or password rejected")

// ErrNotAllowed is ErrRejected for a user whom the directory knows, but who may not log in here.
var ErrNotAllowed = fmt.Errorf("%w: the user is not allowed", ErrRejected)

// ErrTimedOut means that an external system received a request and did not respond in time. Some systems delay their
// response to a wrong password, so the timeout can reveal that a guess was wrong.
var ErrTimedOut = errors.New("the request timed out")

// DefaultConfirmationLifetime is a working day.
const DefaultConfirmationLifetime = 8 * time.Hour

// Result is the result of AuthenticatorChain.Authenticate.
type Result struct {
	GrantedPermissions
	// Checked is true if the password may have been verified, so that the response can tell an attacker whether a guess
	// was right. It is valid even if an error is returned.
	Checked bool
	// External is true if an external authenticator accepted the login.
	External bool
	// Outdated is true if the stored hash should be recomputed; see VerifyResult.
	Outdated bool
}

// AuthenticatorOutcome is the result of one authenticator, for metrics.
type AuthenticatorOutcome string

const (
	OutcomeAccepted    AuthenticatorOutcome = "accepted"
	OutcomeRejected    AuthenticatorOutcome = "rejected"
	OutcomeUnavailable AuthenticatorOutcome = "unavailable"
)

// localName is the authenticator name of the cluster's own passwords.
const localName = "local"

// AuthenticatorChain selects the authenticator for a login. An account with a password is checked against that
// password only, so that write access to a directory cannot be used to impersonate a cluster user. All other users are
// checked by their external authenticator (see AuthenticatorFor).
type AuthenticatorChain struct {
	hasher   *Hasher
	external []Authenticator
	observe  func(authenticator string, o AuthenticatorOutcome, err error)
}

// AuthenticatorNames returns the authenticator names that an AuthenticatorChain reports: the local one, then the
// external ones.
func AuthenticatorNames(external []Authenticator) []string {
	names := []string{localName}
	for _, a := range external {
		names = append(names, a.Name())
	}
	return names
}

// NewAuthenticatorChain returns a chain that owns and closes the authenticators. observe is called with each
// authenticator's outcome, and with the cause if it was unavailable. observe must not block.
func NewAuthenticatorChain(
	hasher *Hasher,
	external []Authenticator,
	observe func(authenticator string, o AuthenticatorOutcome, err error),
) *AuthenticatorChain {
	return &AuthenticatorChain{hasher: hasher, external: external, observe: observe}
}

// Close closes the authenticators.
func (c *AuthenticatorChain) Close() {
	for _, a := range c.external {
		a.Close()
	}
}

// Authenticate checks a login. stored is the password hash of the user's account, or "" if the user is unknown or has
// no password. On error, only Result.Checked is valid. Errors: session.CodeUnauthenticated, session.CodeUnavailable if
// the authenticator was unavailable, session.CodeTooLarge for a directory user above its limits,
// session.CodeOverloaded, or ctx's error.
func (c *AuthenticatorChain) Authenticate(ctx context.Context, user, storedHash, password string) (Result, error) {
	if c.IsLocal(storedHash) {
		return c.authenticateLocal(ctx, storedHash, password)
	}
	if password == "" {
		return Result{}, contract.ErrWrongCredentials() // LDAP would accept an empty password as an anonymous bind
	}
	a := AuthenticatorFor(c.external, user)
	grant, err := a.Authenticate(ctx, user, password)
	switch {
	case errors.Is(err, ErrRejected):
		c.observe(a.Name(), OutcomeRejected, nil)
		return Result{Checked: true}, contract.ErrWrongCredentials()
	case err != nil:
		c.observe(a.Name(), OutcomeUnavailable, err)
		return Result{Checked: errors.Is(err, ErrTimedOut)}, errUnavailable(err)
	}
	c.observe(a.Name(), OutcomeAccepted, nil)
	return Result{GrantedPermissions: grant, Checked: true, External: true}, nil
}

// IsLocal reports whether Authenticate checks the password at this node, without asking a directory.
func (c *AuthenticatorChain) IsLocal(storedHash string) bool {
	return storedHash != "" || len(c.external) == 0
}

func errUnavailable(cause error) error {
	if coded, ok := errors.AsType[*session.Error](cause); ok {
		return coded
	}
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: retryAfter, Err: cause,
		Message: "a directory that may hold this user is not responding, so the password could not be checked; try again",
	}
}

func (c *AuthenticatorChain) authenticateLocal(ctx context.Context, storedHash, password string) (Result, error) {
	match, err := c.hasher.Verify(ctx, storedHash, password)
	switch {
	case err != nil:
		c.observe(localName, OutcomeUnavailable, err)
		return Result{}, err
	case !match.OK:
		c.observe(localName, OutcomeRejected, nil)
		return Result{Checked: true}, contract.ErrWrongCredentials()
	}
	c.observe(localName, OutcomeAccepted, nil)
	return Result{Checked: true, Outdated: match.Outdated}, nil
}
