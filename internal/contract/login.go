package contract

import (
	"errors"

	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// NormalizeLogin validates l and returns it in canonical form.
func NormalizeLogin(l session.Login, limits AttributeLimits) (session.Login, error) {
	var err error
	if l.Provider != nil {
		if err := validateProviderLogin(l); err != nil {
			return l, err
		}
	}
	switch {
	case l.Anonymous && (l.User != "" || !l.Trusted || l.Permanent):
		return l, session.Invalid("anonymous", "requires a non-permanent session without user and password")
	case !l.Anonymous:
		if l.User, err = username.Fold(l.User); err != nil {
			return l, err
		}
	}
	if l.Attributes, err = CanonicalAttributes(l.Attributes, limits); err != nil {
		return l, err
	}
	if l.Sealed, err = CanonicalAttributes(l.Sealed, limits); err != nil {
		return l, AsSealedAttributeError(err)
	}
	if l.Reserved, err = CanonicalAttributes(l.Reserved, limits); err != nil {
		return l, err
	}
	for name := range l.Sealed {
		if _, twice := l.Attributes[name]; twice {
			return l, session.Invalid("sealed_attributes", "%q is among the attributes too", name)
		}
	}
	if l.Policy != "" {
		if err := ValidatePolicyName(l.Policy); err != nil {
			return l, err
		}
	}
	if l.Site != "" {
		if err := ValidateSiteHost(l.Site); err != nil {
			return l, err
		}
	}
	if err := validateLoginTimeouts(l); err != nil {
		return l, err
	}
	if err := validateLabelAndIdentity(l); err != nil {
		return l, err
	}
	l.ClientAddress, l.UserAgent = l.ClientAddress.Unmap().WithZone(""), TruncateUserAgent(l.UserAgent)
	return l, validateLoginSizes(l)
}

// validateLoginTimeouts validates the per-session overrides of the policy's timers.
func validateLoginTimeouts(l session.Login) error {
	switch {
	case l.IdleTimeout == nil:
		return nil
	case l.Permanent:
		return session.Invalid("idle_timeout_s", "a permanent session has no idle timeout: omit one of the two")
	}
	return ValidateSessionIdleTimeout(*l.IdleTimeout)
}

func validateLabelAndIdentity(l session.Login) error {
	if err := ValidateLabel(l.Label); err != nil || l.Identity == nil {
		return err
	}
	return ValidateLoginIdentity(*l.Identity)
}

func validateLoginSizes(l session.Login) error {
	if err := validateSecretSizes(l.Password, l.Digest); err != nil {
		return err
	}
	if len(l.IdempotencyKey) > session.MaxIdempotencyKeyBytes {
		return session.TooLarge("Idempotency-Key", "has at most %d bytes", session.MaxIdempotencyKeyBytes)
	}
	return nil
}

// AsSealedAttributeError prefixes the Field of an attribute error with "sealed_", as requests name sealed
// attributes.
func AsSealedAttributeError(err error) error {
	if e, ok := errors.AsType[*session.Error](err); ok {
		named := *e
		named.Field = "sealed_" + e.Field
		return &named
	}
	return err
}

// LoginInheritsAttributesFrom reports whether a login by user inherits the attributes of the session that it replaces.
// owner is the user of that session.
func LoginInheritsAttributesFrom(user, owner string) bool {
	return user == owner || username.IsAnonymousOwner(owner)
}
