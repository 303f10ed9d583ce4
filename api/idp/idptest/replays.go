package idptest

import (
	"fmt"
	"net/url"
	"strings"
)

// needsOfflineAccess is a provider that issues refresh tokens only for that scope.
func needsOfflineAccess(request url.Values) (code string, offline bool) {
	return "", strings.Contains(request.Get("scope"), "offline_access")
}

// Replays are changes that make a Provider behave as a product's documentation describes, by the name of its preset.
var Replays = map[string]func(*Behaviour){
	"google": func(b *Behaviour) {
		b.Claims["hd"], b.Claims["groups"], b.Claims["preferred_username"] = "example.org", nil, nil
		b.IDTokenClaims, b.KeepRefreshToken = map[string]any{"auth_time": nil}, true
		b.Discovery = map[string]any{"end_session_endpoint": nil}
		b.Authorization = func(request url.Values) (string, bool) {
			if _, offline := needsOfflineAccess(request); offline {
				return "invalid_scope", false
			}
			return "", request.Get("access_type") == "offline" && strings.Contains(request.Get("prompt"), "consent")
		}
	},
	"entra": func(b *Behaviour) {
		b.Claims["email_verified"], b.Claims["groups"] = nil, append(ObjectIDs(199), "finance")
		b.IDTokenClaims = map[string]any{"xms_edov": true}
		b.UserInfoClaims = map[string]any{"groups": nil, "preferred_username": nil}
		b.Discovery, b.Authorization = map[string]any{"revocation_endpoint": nil}, needsOfflineAccess
	},
	"okta": func(b *Behaviour) {
		b.IDTokenClaims, b.Authorization = map[string]any{"groups": nil, "email_verified": nil}, needsOfflineAccess
	},
	"auth0": func(b *Behaviour) {
		b.Claims["groups"], b.Claims["preferred_username"], b.Authorization = nil, nil, needsOfflineAccess
	},
	"keycloak": func(*Behaviour) {},
	"dex": func(b *Behaviour) {
		b.IDTokenClaims, b.OneRefreshToken, b.Authorization = map[string]any{"auth_time": nil}, true, needsOfflineAccess
		b.Discovery = map[string]any{"revocation_endpoint": nil, "end_session_endpoint": nil}
	},
}

// ObjectIDs returns n groups as Entra ID names them.
func ObjectIDs(n int) (groups []string) {
	for i := range n {
		groups = append(groups, fmt.Sprintf("00000000-0000-0000-0000-%012d", i))
	}
	return groups
}
