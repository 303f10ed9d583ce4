package idp

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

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

// flag returns a boolean claim, which some providers send as a string; nil = absent.
func (s claimSet) flag(name string) *bool {
	value := s.lookup(name)
	if value == nil {
		return nil
	}
	return new(value == true || value == "true" || value == "1")
}

// errInvalidIDToken means that the provider's response is wrong, and not merely late.
var errInvalidIDToken = errors.New("the ID token is not valid: check its signature, iss, aud, azp and exp, and " +
	"compare the clocks")

// idTokenClaims verifies the ID token in a token response, and returns its claims; nil if there is no ID token.
func (c *Client) idTokenClaims(ctx context.Context, metadata *oidc.Provider, tokens *oauth2.Token) (claimSet, error) {
	raw := rawIDToken(tokens)
	if raw == "" {
		return nil, nil
	}
	_, claims, err := c.provider.verifyToken(ctx, metadata, &oidc.Config{ClientID: c.id, Now: c.provider.config.Now}, raw)
	if errors.Is(err, errUnverified) {
		return nil, errInvalidIDToken
	}
	if err != nil {
		return nil, err
	}
	if party := claims.text("azp"); party != "" && party != c.id {
		return nil, errInvalidIDToken
	}
	return claims, nil
}

func rawIDToken(tokens *oauth2.Token) string {
	raw, _ := tokens.Extra("id_token").(string)
	return raw
}

// errOtherSubject rejects claims that are not about the user who logged in.
var errOtherSubject = errors.New("the provider returned the claims of another user (sub)")

// userInfoClaims returns the claims of the UserInfo endpoint, which must be about subject; nil if there is no such
// endpoint.
func (c *Client) userInfoClaims(
	ctx context.Context, metadata *oidc.Provider, tokens *oauth2.Token, subject string,
) (claimSet, error) {
	if metadata.UserInfoEndpoint() == "" {
		return nil, nil
	}
	client := &http.Client{Transport: userInfoTransport{c.provider.transport}}
	info, err := metadata.UserInfo(oidc.ClientContext(ctx, client), oauth2.StaticTokenSource(tokens))
	var claims claimSet
	if err != nil || info.Claims(&claims) != nil {
		return nil, redactRequestError("UserInfo", err)
	}
	if info.Subject != subject {
		return nil, errOtherSubject
	}
	return claims, nil
}
