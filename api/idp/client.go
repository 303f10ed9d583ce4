package idp

import (
	"cmp"
	"context"
	"crypto/cipher"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Client logs users in through one provider. Its methods are safe for concurrent use.
type Client struct {
	provider *provider
	id       string
	login    LoginConfig
	names    namespace
	aead     cipher.AEAD
}

func newClient(p *provider, i Issuer) (*Client, error) {
	aead, err := newAEAD(i)
	names := newNamespace(i.Login, p.config.Issuers)
	return &Client{provider: p, id: i.ClientID, login: *i.Login, names: names, aead: aead}, err
}

// Name returns LoginConfig.Name.
func (c *Client) Name() string { return c.login.Name }

// Title returns the provider's name as users know it.
func (c *Client) Title() string { return cmp.Or(c.login.Title, c.login.Name) }

// HasUser reports whether a user who has logged in through any provider belongs to this one.
func (c *Client) HasUser(user string) bool { return c.names.has(user) }

// oauthConfig returns the configuration for token requests. It names the authentication style, because x/oauth2 would
// otherwise repeat a failed request in the other style, and providers treat a repeated code as theft.
func (c *Client) oauthConfig(metadata *oidc.Provider, redirectURI string) *oauth2.Config {
	var supported struct {
		Methods []string `json:"token_endpoint_auth_methods_supported"`
	}
	endpoint := metadata.Endpoint()
	endpoint.AuthStyle = oauth2.AuthStyleInHeader
	if metadata.Claims(&supported) == nil && len(supported.Methods) > 0 &&
		!slices.Contains(supported.Methods, "client_secret_basic") {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{
		ClientID: c.id, ClientSecret: c.login.ClientSecret(), Endpoint: endpoint, RedirectURL: redirectURI,
		Scopes: append([]string{oidc.ScopeOpenID}, c.login.Scopes...),
	}
}

// claimSet holds the claims of an ID token or of the UserInfo endpoint, as decoded JSON.
type claimSet map[string]any

// lookup returns a claim by its name, or else by its dotted path; nil = absent.
func (s claimSet) lookup(name string) any {
	if value, found := s[name]; found {
		return value
	}
	first, rest, _ := strings.Cut(name, ".")
	if nested, isObject := s[first].(map[string]any); isObject {
		return claimSet(nested).lookup(rest)
	}
	return nil
}

func (s claimSet) text(name string) string {
	text, _ := s.lookup(name).(string)
	return text
}

// texts returns the strings of an array, or a single string as a list.
func (s claimSet) texts(name string) (all []string) {
	items, isArray := s.lookup(name).([]any)
	if !isArray {
		items = []any{s.lookup(name)}
	}
	for _, item := range items {
		if text, isText := item.(string); isText {
			all = append(all, text)
		}
	}
	return all
}

// verifiedEmail returns the user's e-mail address if the provider has verified it. Some send the flag as a string.
func (s claimSet) verifiedEmail() string {
	if verified, _ := s["email_verified"].(bool); verified || s.text("email_verified") == "true" {
		return s.text("email")
	}
	return ""
}

// idTokenClaims verifies the ID token in a token response, and returns its claims; nil if there is no ID token.
func (c *Client) idTokenClaims(ctx context.Context, metadata *oidc.Provider, tokens *oauth2.Token) (claimSet, error) {
	raw, _ := tokens.Extra("id_token").(string)
	if raw == "" {
		return nil, nil
	}
	token, err := metadata.Verifier(&oidc.Config{ClientID: c.id, Now: c.provider.config.Now}).Verify(ctx, raw)
	var claims claimSet
	if err != nil || token.Claims(&claims) != nil { // the library's message can contain claims
		return nil, cmp.Or(c.provider.documents.lastFetchError(),
			errors.New("the ID token is not valid: check its signature, iss, aud and exp, and compare the clocks"))
	}
	if party := claims.text("azp"); party != "" && party != c.id {
		return nil, errors.New("the ID token was issued to another client (azp)")
	}
	return claims, nil
}

// withUserInfo returns the claims of an ID token, which may be nil, overlaid with those of the UserInfo endpoint. All
// must be about subject.
func (c *Client) withUserInfo(
	ctx context.Context, metadata *oidc.Provider, tokens *oauth2.Token, idToken claimSet, subject string,
) (claimSet, error) {
	claims := claimSet{}
	maps.Copy(claims, idToken)
	if metadata.UserInfoEndpoint() != "" {
		info, err := metadata.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
		var fresh claimSet
		if err != nil || info.Claims(&fresh) != nil {
			return nil, redactRequestError("UserInfo", err)
		}
		if _, found := fresh["email"]; found {
			delete(claims, "email_verified") // it is about the ID token's address
		}
		maps.Copy(claims, fresh)
		claims["sub"] = info.Subject
	}
	idTokenDiffers := idToken != nil && idToken.text("sub") != subject
	if claims.text("sub") != subject || idTokenDiffers {
		return nil, errors.New("the provider returned no claims, or those of another user (sub)")
	}
	return claims, nil
}

// errNotAllowed rejects a user outside LoginConfig.AllowedGroups.
var errNotAllowed = errors.New("the user is in none of allowed_groups")

// grantFor maps claims to a user's name and permissions. Its errors mean that the user may have no session.
func (c *Client) grantFor(claims claimSet) (user string, grant session.ProviderGrant, err error) {
	groups := claims.texts(c.login.GroupsClaim)
	isMember := func(group string) bool { return slices.Contains(groups, group) }
	if len(c.login.AllowedGroups) > 0 && !slices.ContainsFunc(c.login.AllowedGroups, isMember) {
		return "", grant, errNotAllowed
	}
	id := claims.text(c.login.UserClaim)
	if c.login.UserClaim == "email" {
		id = claims.verifiedEmail()
	}
	if user, err = c.names.userName(id); err != nil {
		return "", grant, fmt.Errorf("the claim %s (user_claim) %w", c.login.UserClaim, err)
	}
	if name := strings.TrimSpace(claims.text("name")); contract.ValidateDisplayName(name) == nil {
		grant.DisplayName = name
	}
	for _, group := range groups {
		grant.Roles = append(grant.Roles, c.login.GroupRoles[group]...)
	}
	if grant.Roles, err = contract.NormalizeRoles(grant.Roles); err != nil {
		return "", grant, err
	}
	limit := c.provider.config.MaxOutage
	grant.ValidFor = limit - rand.N(limit/2)
	grant.UserInfo, err = contract.ExternalUserInfo(claims.verifiedEmail(), groups)
	return user, grant, err
}
