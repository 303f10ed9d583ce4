package session

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"
)

// Normalize validates l and returns it in canonical form.
func (l Login) Normalize(limits AttributeLimits) (Login, error) {
	var err error
	switch {
	case l.Provider != nil:
		if err := l.validateProviderLogin(); err != nil {
			return l, err
		}
	case l.Anonymous && (l.User != "" || !l.Trusted || l.Permanent):
		return l, Invalid("anonymous", "requires a non-permanent session without user and password")
	case !l.Anonymous:
		if l.User, err = FoldUserName(l.User); err != nil {
			return l, err
		}
	}
	if l.Attributes, err = l.Attributes.Canonical(limits); err != nil {
		return l, err
	}
	if l.Sealed, err = l.Sealed.Canonical(limits); err != nil {
		return l, PrefixErrorFieldWithSealed(err)
	}
	if l.Reserved, err = l.Reserved.Canonical(limits); err != nil {
		return l, err
	}
	for name := range l.Sealed {
		if _, twice := l.Attributes[name]; twice {
			return l, Invalid("sealed_attributes", "%q is among the attributes too", name)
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
	if err := l.validateTimeouts(); err != nil {
		return l, err
	}
	if err := l.validateLabelAndIdentity(); err != nil {
		return l, err
	}
	l.ClientAddress, l.UserAgent = l.ClientAddress.Unmap().WithZone(""), TruncateUserAgent(l.UserAgent)
	return l, l.validateSizes()
}

// validateTimeouts validates the per-session overrides of the policy's timers.
func (l Login) validateTimeouts() error {
	switch {
	case l.IdleTimeout == nil:
		return nil
	case l.Permanent:
		return Invalid("idle_timeout_s", "a permanent session has no idle timeout: omit one of the two")
	}
	return ValidateSessionIdleTimeout(*l.IdleTimeout)
}

func (l Login) validateLabelAndIdentity() error {
	if err := ValidateLabel(l.Label); err != nil || l.Identity == nil {
		return err
	}
	return l.Identity.Validate()
}

func (l Login) validateSizes() error {
	if err := validatePasswordAndDigestSizes(l.Password, l.Digest); err != nil {
		return err
	}
	if len(l.IdempotencyKey) > MaxIdempotencyKeyBytes {
		return TooLarge("Idempotency-Key", "has at most %d bytes", MaxIdempotencyKeyBytes)
	}
	return nil
}

// PrefixErrorFieldWithSealed prefixes the Field of an attribute error with "sealed_", as requests name sealed
// attributes.
func PrefixErrorFieldWithSealed(err error) error {
	var e *Error
	if errors.As(err, &e) {
		named := *e
		named.Field = "sealed_" + e.Field
		return &named
	}
	return err
}

// TruncateUserAgent truncates a user agent to MaxUserAgentBytes and drops invalid UTF-8. The value is informational, so
// it never causes a rejection.
func TruncateUserAgent(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), MaxUserAgentBytes)], "")
}

// RequestHash identifies a request that carries an Idempotency-Key.
type RequestHash struct {
	Scope [sha256.Size]byte // the caller and the Idempotency-Key
	Body  [sha256.Size]byte // the request's content
}

// RequestHash hashes the fields that make two logins identical. It returns false without an IdempotencyKey. subject
// identifies the caller.
//
// Sealed values, and credentials that may be sealed, are excluded because the hash would confirm a guess. The password
// is excluded too: it is verified on every attempt, and a fast hash of it could be cracked from a stolen disk.
func (l Login) RequestHash(subject string) (h RequestHash, ok bool) {
	if l.IdempotencyKey == "" {
		return h, false
	}
	scope, body := sha256.New(), sha256.New()
	WriteLengthPrefixed(scope, "POST /v1/sessions", subject, l.IdempotencyKey)
	WriteLengthPrefixed(body, l.User, l.Policy, l.ClientAddress.String(), l.UserAgent)
	if l.Permanent {
		WriteLengthPrefixed(body, "permanent")
	}
	if l.Anonymous {
		WriteLengthPrefixed(body, "anonymous")
	}
	if l.BindAddress {
		WriteLengthPrefixed(body, "bind")
	}
	if l.IdleTimeout != nil {
		WriteLengthPrefixed(body, "idle", l.IdleTimeout.String())
	}
	if l.Site != "" {
		WriteLengthPrefixed(body, "site", l.Site)
	}
	if l.Label != "" {
		WriteLengthPrefixed(body, "label", l.Label)
	}
	if i := l.Identity; i != nil {
		WriteLengthPrefixed(body, "identity", i.Issuer, i.Subject, i.SID)
	}
	if !l.Revokes.IsZero() {
		WriteLengthPrefixed(body, "ends", l.Revokes.String())
	}
	for _, name := range slices.Sorted(maps.Keys(l.Attributes)) {
		if name == CredentialsAttribute && !l.Trusted {
			WriteLengthPrefixed(body, "credentials", name)
			continue
		}
		WriteLengthPrefixed(body, name, string(l.Attributes[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(l.Reserved)) {
		WriteLengthPrefixed(body, "reserved", name, string(l.Reserved[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(l.Sealed)) {
		WriteLengthPrefixed(body, "sealed", name)
	}
	scope.Sum(h.Scope[:0])
	body.Sum(h.Body[:0])
	return h, true
}

// WriteLengthPrefixed writes each part with a length prefix, so that different lists never produce the same bytes.
func WriteLengthPrefixed(w hash.Hash, parts ...string) {
	for _, p := range parts {
		var length [4]byte
		binary.BigEndian.PutUint32(length[:], uint32(len(p)))
		_, _ = w.Write(length[:])
		_, _ = io.WriteString(w, p)
	}
}
