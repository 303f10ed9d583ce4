package fsm

import (
	"cmp"
	"crypto/sha256"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/idempotency"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// parse performs the validation that does not depend on the state.
func (l *loginRequest) parse(c *fsmpb.CreateSession) *session.Error {
	roles, rolesErr := parseExternalRoles(c.External.GetRoles())
	claims, claimsErr := parseClaims(c.External.GetClaims())
	relations, relationsErr := parseRelations(c)
	pin, pinErr := parsePin(c.External.GetPin())
	externalErr := check.Within("external", cmp.Or(rolesErr, claimsErr, pinErr))
	if err := cmp.Or(validateLogin(c), externalErr, relationsErr); err != nil {
		return err
	}
	relations.claims = claims
	l.key, l.id = session.KeyHash(c.KeyHash), session.ID(c.Id)
	l.externalRoles = roles
	l.pin = pin
	l.relations = relations
	copy(l.address[:], c.Address)
	setFlag(&l.flags, sessionHasRelations, relations != sessionRelations{})
	setFlag(&l.flags, sessionNodeLocal, c.NodeOnly)
	if len(c.Replaces) > 0 {
		l.replaces = new(session.KeyHash(c.Replaces))
	}
	if c.Idempotency == nil {
		return nil
	}
	var err *session.Error
	l.idempotency, err = idempotency.ParseRequest(c.Idempotency)
	return err
}

// validateLogin checks the lengths of a login's fields, and their combinations.
func validateLogin(c *fsmpb.CreateSession) *session.Error {
	_, isForSiteKey := session.Audience(c.Audience).KeySite()
	err := cmp.Or(
		check.KeyHash("key_hash", c.KeyHash),
		check.SessionID("id", c.Id),
		check.UserName("user", c.User),
		check.Address("address", c.Address),
		check.LenRange("policy", c.Policy, 0, session.MaxPolicyNameBytes),
		check.That("policy", c.Policy != "" || !c.External.GetGrantsPolicy(), "is required with external.grants_policy"),
		check.That("key_format", keyFormats.decode(c.KeyFormat) != "", "is unknown"),
		check.That("trusted", !c.Trusted || c.Caller != nil, "requires a caller"),
		check.That("trusted", !c.Trusted || (c.UserVersion == 0 && c.External == nil), "excludes user_version and external"),
		check.That("trusted", !c.Trusted || !c.SecondFactor, "excludes second_factor"),
		check.That("external.pin", c.External.GetPin() == nil || c.External.Provider != nil, "requires provider"),
		check.That("audience", !isForSiteKey, "is that of a site key"),
		check.That("writes_local", !c.WritesLocal || c.AttributesLocal, "requires attributes_local"),
		check.OptionalLen("replaces", c.Replaces, len(session.KeyHash{})),
		check.OptionalLen("carried_digest", c.CarriedDigest, sha256.Size),
		check.OptionalSessionID("revoke_id", c.RevokeId),
	)
	if err == nil && c.External.GetProvider() != nil {
		return checkProviderLogin(c)
	}
	return err
}

// checkProviderLogin performs the validation of a login through an identity provider that needs no state.
func checkProviderLogin(c *fsmpb.CreateSession) *session.Error {
	const required, excluded = "is required with an identity provider", "is not allowed with an identity provider"
	return cmp.Or(
		check.Within("external", checkProviderSession(c.External.Provider)),
		check.That("external.claims", c.External.Claims != nil, required),
		check.That("external.auth_ms", c.External.AuthMs > 0, required),
		check.That("external.pin", c.External.Pin != nil, required),
		check.That("subject_hash", len(c.SubjectHash) > 0, required),
		check.That("user", !username.IsAppUser(c.User), "is that of an application's user"),
		check.That("permanent", !c.Permanent, excluded),
		check.That("idempotency", c.Idempotency == nil, excluded),
		check.That("user_version", c.UserVersion == 0, excluded),
	)
}
