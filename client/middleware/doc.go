// Package middleware authenticates the requests of a net/http application with Hydrastore. Package echomiddleware
// adapts it to Echo.
//
// An Authenticator takes the session key from the header "Authorization: Bearer KEY" or from a cookie, and checks it
// with the application's service key. Handlers get the session with FromContext. Other requests are rejected:
//
//   - 401, with WWW-Authenticate: the key is missing, or its session is unknown, has ended or is not valid here.
//   - 503, with Retry-After: the cluster is unreachable, overloaded or without a quorum. The user may still be logged
//     in, so keep the cookie.
//   - 500: the check failed for another reason, usually because the application's own key is invalid or lacks the role
//     service. This also implies nothing about the user.
//
// A check counts as a use of the session. It takes at most client.Config.Timeout; lower that to respond sooner during
// an outage.
//
// The application still logs users in and out, sets its cookie and authorizes requests. If it uses a cookie, it also
// needs protection against cross-site request forgery, such as http.CrossOriginProtection. To reject the keys of other
// applications, list the policies of the service's account: without a list, it accepts the keys of every policy.
package middleware
