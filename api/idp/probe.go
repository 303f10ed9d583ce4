package idp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Report is what Probe has found out about one configured client.
type Report struct {
	Issuer   Issuer
	Errors   []string // why logins or configured features fail
	Warnings []string // what will probably not work
	Notes    []string // of the preset
}

func (r *Report) errorf(format string, args ...any) {
	r.Errors = append(r.Errors, fmt.Sprintf(format, args...))
}

func (r *Report) warnf(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// Probe asks each provider what it supports, and whether it accepts the client secret. It logs no user in, so it relies
// on the discovery document for the claims.
func (ps *Providers) Probe(ctx context.Context) (reports []Report) {
	for _, i := range ps.config.Issuers {
		r := Report{Issuer: i}
		metadata, err := ps.byIssuer(i.URL).probeKeys(ctx)
		switch {
		case err != nil:
			r.errorf("%v", err)
		case i.Login != nil:
			at := slices.IndexFunc(ps.clients, func(c *Client) bool { return c.Name() == i.Login.Name })
			ps.clients[at].probe(ctx, metadata, &r)
		case !supportsBackChannelLogout(metadata):
			r.warnf("the provider does not announce back-channel logout, which is all that this item configures")
		}
		reports = append(reports, r)
	}
	return reports
}

// probeKeys returns the provider's metadata if its keys can be read, too.
func (p *provider) probeKeys(ctx context.Context) (*providerMetadata, error) {
	metadata, err := p.cachedMetadata(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := p.fetchKeys(ctx, metadata, time.Time{}); err != nil {
		return nil, err
	}
	return metadata, nil
}

// probeSecret sends a made-up refresh token. Providers authenticate the client first, and should then refuse the token.
func (c *Client) probeSecret(ctx context.Context, metadata *providerMetadata, r *Report) {
	ctx, cancel := context.WithTimeout(ctx, c.provider.config.Timeout)
	defer cancel()
	_, err := c.requestRefresh(ctx, metadata, rand.Text())
	rejected, isRejected := errors.AsType[*tokenError](err)
	switch {
	case isRejected && rejected.isBare():
		r.warnf("cannot tell whether the client secret is right: the provider's response has no error code")
	case err != nil && !errors.Is(err, errRefused):
		r.errorf("logins or revalidation will fail: %v", err)
	}
}

func (c *Client) probe(ctx context.Context, metadata *providerMetadata, r *Report) {
	c.probeSecret(ctx, metadata, r)
	document := metadata.document
	c.probeFlow(document, r)
	c.probeClaims(document, r)
	c.probeLogout(metadata, r)
	if suggestion := c.suggestPreset(document); suggestion != "" {
		r.warnf("%s", suggestion)
	}
	if p, err := loadPreset(c.login.Preset); err == nil {
		r.Notes = p.Notes
	}
}

// omits reports whether a list of the discovery document exists and lacks item.
func omits(document claimSet, list, item string) bool {
	return document.lookup(list) != nil && !slices.Contains(document.texts(list), item)
}

func (c *Client) probeFlow(document claimSet, r *Report) {
	if omits(document, "response_types_supported", "code") {
		r.errorf("logins will fail: the provider lacks the authorization code flow")
	}
	if omits(document, "grant_types_supported", "refresh_token") {
		r.warnf("the provider announces no refresh tokens: sessions will end within oidc.max_outage")
	}
	for _, scope := range c.login.Scopes {
		if omits(document, "scopes_supported", scope) {
			r.warnf("the provider does not announce the scope %s: logins may fail; see scopes", scope)
		}
	}
	const offline = "offline_access"
	mayNeedOffline := slices.Contains(document.texts("scopes_supported"), offline) && c.login.Preset == ""
	if mayNeedOffline && !slices.Contains(c.login.Scopes, offline) {
		r.warnf("the provider may issue refresh tokens only if scopes has %s; without them, sessions end within "+
			"oidc.max_outage", offline)
	}
}

func (c *Client) probeClaims(document claimSet, r *Report) {
	const claims = "claims_supported"
	if omits(document, claims, c.login.UserClaim) {
		r.warnf("the provider does not announce the claim %s: without it, logins fail; see user_claim", c.login.UserClaim)
	}
	if omits(document, claims, "auth_time") && c.login.AuthTime == AuthTimeClaim {
		r.warnf("the provider does not announce the claim auth_time: without it, its users cannot make changes in the " +
			"console or pass max_auth_age; see auth_time")
	}
	if omits(document, claims, c.login.EmailVerifiedClaim) && !c.login.TrustEmail {
		r.warnf("the provider does not announce the claim %s: without it, users have no e-mail address; see trust_email",
			c.login.EmailVerifiedClaim)
	}
	needsGroups := len(c.login.AllowedGroups) > 0 || len(c.login.GroupRoles) > 0
	if omits(document, claims, c.login.GroupsClaim) && needsGroups {
		r.warnf("the provider does not announce the claim %s: without it, allowed_groups and group_roles match no user",
			c.login.GroupsClaim)
	}
}

func (c *Client) probeLogout(metadata *providerMetadata, r *Report) {
	_, err := endpointOf(metadata, "end_session_endpoint")
	switch {
	case err != nil && c.login.EndSession:
		r.errorf("end_session will fail: %v", err)
	case err == nil && !c.login.EndSession:
		r.warnf("after a logout here, users stay logged in at the provider; see end_session")
	}
	if _, err := endpointOf(metadata, "revocation_endpoint"); err != nil && c.login.RevokeToken {
		r.errorf("revoke_token will fail: %v", err)
	}
	if !supportsBackChannelLogout(metadata) {
		r.warnf("the provider announces no back-channel logout: a logout there ends sessions only if it refuses their " +
			"refresh tokens")
	}
}

// suggestPreset returns advice if the client has no preset although one matches the provider; otherwise "".
func (c *Client) suggestPreset(document claimSet) string {
	if c.login.Preset != "" {
		return ""
	}
	for _, name := range PresetNames() {
		if p, err := loadPreset(name); err == nil && p.matches(document) {
			return fmt.Sprintf("the provider looks like %s: set preset: %s", p.Title, name)
		}
	}
	return ""
}

func supportsBackChannelLogout(metadata *providerMetadata) bool {
	return decodeClaim[bool](metadata.document["backchannel_logout_supported"])
}
