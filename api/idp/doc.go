// Package idp is the client of OpenID Connect identity providers. It runs the authorization code flow for the login
// pages and the console, revalidates the resulting sessions, passes logouts on, and verifies the tokens of package
// backchannel.
//
// go-oidc and x/oauth2 implement discovery, signatures and the token requests. Tokens and claims are never logged.
// docs/adr/0109-login-through-openid-connect.md and docs/adr/0170-outcomes-of-a-revalidation.md have the design.
package idp
