package authn

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// GrantedRoles returns the roles that directory groups grant to a user without an account, or nil.
func GrantedRoles(v auth.Result) *fsmpb.RoleList {
	if !v.External || len(v.Roles) == 0 {
		return nil
	}
	return fsm.RolesToProto(v.Roles)
}

// GrantedClaims returns the claims of a user whom a directory has just confirmed, and nil for a local user.
func GrantedClaims(v auth.Result, nowMS int64) *fsmpb.Claims {
	if !v.External {
		return nil
	}
	validFor := cmp.Or(v.ValidFor, auth.DefaultConfirmationLifetime)
	claims := &fsmpb.Claims{Email: v.Info.Email, Groups: v.Info.Groups, ExpiryMs: nowMS + validFor.Milliseconds()}
	if v.RecheckIn > 0 {
		claims.RecheckMs = nowMS + v.RecheckIn.Milliseconds()
	}
	return claims
}

// recordAuthentication counts an authenticator's outcome and logs why it was unavailable.
func (pw *Passwords) recordAuthentication(authenticator string, o auth.AuthenticatorOutcome, err error) {
	pw.metrics.authentications.WithLabelValues(authenticator, string(o)).Inc()
	if o == auth.OutcomeUnavailable && session.CodeOf(err) != session.CodeOverloaded && !errors.Is(err, context.Canceled) {
		pw.logger.Warn(
			"a login failed because its password could not be checked; check the load of this node and the authenticator",
			slog.String("authenticator", authenticator),
			slog.Any("error", err),
		)
	}
}

// HasDirectory reports whether users without a local password can log in.
func (pw *Passwords) HasDirectory() bool { return len(pw.authenticators) > 0 }

// DirectoryGrantsRoles reports whether a directory determines the roles of users without an account.
func (pw *Passwords) DirectoryGrantsRoles() bool {
	return slices.ContainsFunc(pw.authenticators, auth.Authenticator.GrantsRoles)
}
