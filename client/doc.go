// Package client is the Go client for Hydrastore's REST API.
//
// A Client sends each request to one of its nodes and fails over to the next. It retries only when that is safe, with
// exponential backoff and within the context's deadline. Every error is a *session.Error with the service's code, so
// errors.Is and session.CodeOf work as they do in the server.
//
// Any request is retried after a definite failure (no connection, or a 503 from a node). After an unknown outcome (a
// connection lost midway, or 504 outcome_unknown), only reads, deletions, touches, replacements without IfMatch, and
// logins, which carry an Idempotency-Key, are retried. Other requests return session.CodeOutcomeUnknown: check the
// state before you retry.
//
// A service checks its users' sessions with its key in Config.Key and the user's key in For. It must distinguish two
// errors. session.CodeUnauthenticated means that the user is logged out. session.CodeCallerUnauthenticated means that
// the service's key is no longer valid: switch to a new one with Client.With and retry. A permanent key never expires.
// Package middleware does this for the requests of a web application.
package client
