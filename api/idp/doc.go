// Package idp is the client of OpenID Connect identity providers. It runs the authorization code flow for the login
// pages and the console, revalidates the resulting sessions, and verifies the tokens of package backchannel.
//
// go-oidc and x/oauth2 implement discovery, signatures and the token requests. Tokens and claims are never logged.
// docs/adr/0109-login-through-openid-connect.md has the design.
package idp
