package idp

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// claimSet holds the claims of an ID token or of the UserInfo endpoint. A claim is decoded only when it is used, and
// only as the expected type: a user may be able to edit some, and nested values would take many times their size.
type claimSet map[string]json.RawMessage

// lookup returns a claim by its name, or else by its dotted path; nil = absent or null.
func (s claimSet) lookup(name string) json.RawMessage {
	if value, found := s[name]; found {
		if string(value) == "null" {
			return nil
		}
		return value
	}
	first, rest, _ := strings.Cut(name, ".")
	if nested := decodeClaim[claimSet](s[first]); nested != nil {
		return nested.lookup(rest)
	}
	return nil
}

// decodeClaim returns the zero T for a value that is absent or has another type.
func decodeClaim[T any](value json.RawMessage) (decoded T) {
	_ = json.Unmarshal(value, &decoded)
	return decoded
}

func (s claimSet) text(name string) string { return decodeClaim[string](s.lookup(name)) }

// texts returns the strings of an array, or a single string as a list.
func (s claimSet) texts(name string) (all []string) {
	value := s.lookup(name)
	items := decodeClaim[[]json.RawMessage](value)
	if items == nil && value != nil {
		items = []json.RawMessage{value}
	}
	for _, item := range items {
		if item[0] == '"' {
			all = append(all, decodeClaim[string](item))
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
	text := decodeClaim[string](value)
	return new(decodeClaim[bool](value) || text == "true" || text == "1")
}

// errInvalidIDToken means that the provider's response is wrong, and not merely late.
var errInvalidIDToken = errors.New("the ID token is not valid: check its signature, iss, aud, azp and exp, and " +
	"compare the clocks")

// idTokenClaims verifies the ID token in a token response, and returns its claims; nil if there is no ID token.
func (c *Client) idTokenClaims(
	ctx context.Context, metadata *providerMetadata, tokens *oauth2.Token,
) (claimSet, error) {
	raw := rawIDToken(tokens)
	if raw == "" {
		return nil, nil
	}
	token, err := c.provider.verifyToken(ctx, metadata, &oidc.Config{ClientID: c.id, Now: c.provider.config.Now}, raw)
	if errors.Is(err, errUnverified) {
		return nil, errInvalidIDToken
	}
	if err != nil {
		return nil, err
	}
	if party := token.claims.text("azp"); party != "" && party != c.id {
		return nil, errInvalidIDToken
	}
	return token.claims, nil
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
	ctx context.Context, metadata *providerMetadata, tokens *oauth2.Token, subject string,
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
