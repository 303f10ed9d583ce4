package client

import (
	"strconv"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// Option modifies one call. The server rejects an option that the route does not support with session.CodeInvalid.
type Option func(*request)

// As uses key as the caller's key for this call.
func As(key session.Key) Option { return func(r *request) { r.key = key } }

// For presents a user's key on calls about the current session, with the service's key in Config.Key. If the service's
// key is invalid, the call fails with session.CodeCallerUnauthenticated, which implies nothing about the user.
func For(p session.PresentedKey) Option {
	return func(r *request) {
		r.setHeader("Hydrastore-Session", p.Key.Reveal())
		if p.Address.IsValid() {
			r.setHeader("Hydrastore-Client-Ip", p.Address.String())
		}
		if p.UserAgent != "" {
			r.setHeader("Hydrastore-User-Agent", p.UserAgent)
		}
	}
}

// Local reads from the responding node's local state. Such a read does not touch the session.
func Local() Option { return func(r *request) { r.setQuery("consistency", "local") } }

// MinIndex reads from any node once it has applied the given index, the Meta.Index of an earlier call.
func MinIndex(position session.LogPosition) Option {
	return func(r *request) { r.setQuery("min_index", string(position)) }
}

// Peek makes Check leave the session untouched.
func Peek() Option { return func(r *request) { r.setQuery("touch", "false") } }

// MaxAuthAge makes Check fail with session.CodeReauthenticate if the user authenticated more than d ago.
func MaxAuthAge(d time.Duration) Option {
	return func(r *request) { r.setQuery("max_auth_age", apiv1.Seconds(d).String()) }
}

// SecondFactor makes Check fail unless the user's last authentication included a second factor: with
// session.CodeReauthenticate, or session.CodeForbidden if the user has none.
func SecondFactor() Option { return func(r *request) { r.setQuery("second_factor", "true") } }

// IfMatch applies a write only if version is current; otherwise it fails with session.CodeVersionMismatch.
func IfMatch(version uint64) Option {
	return func(r *request) {
		r.setHeader("If-Match", `"`+strconv.FormatUint(version, 10)+`"`)
		r.idempotent = false // a retry after success would fail
	}
}
