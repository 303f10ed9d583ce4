package idp

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"

	"github.com/hydrastore/hydrastore/api/protocol"
)

// A cookie holds a login attempt between its start and the callback, so that any node can finish it. Each tab has its
// own.

const (
	attemptCookiePrefix = "__Host-hydrastore-oidc-"
	// maxAttempts is the number of cookie names. It also bounds the cookies of tabs that start at the same moment, and so
	// cannot see each other's.
	maxAttempts = 8
	// maxAttemptsBytes bounds the values of a browser's attempts. By default, nginx rejects a header above 8 KiB.
	maxAttemptsBytes = 4096
)

func attemptCookieName(n int) string { return attemptCookiePrefix + strconv.Itoa(n) }

// attemptCookies returns the attempts of r's browser, the oldest first (RFC 6265, section 5.4). There are at most
// maxAttempts, so that a request cannot choose how many cookies its response deletes.
func attemptCookies(r *protocol.Request) (attempts []*http.Cookie) {
	unseen := map[string]bool{}
	for n := range maxAttempts {
		unseen[attemptCookieName(n)] = true
	}
	for _, c := range (&http.Request{Header: r.Header}).Cookies() {
		if unseen[c.Name] {
			delete(unseen, c.Name)
			attempts = append(attempts, c)
		}
	}
	return attempts
}

// addAttemptCookie sets the cookie of a new attempt, and deletes the oldest ones that leave no room for it.
func addAttemptCookie(r *protocol.Request, header http.Header, value string) {
	kept, bytes := map[string]bool{}, len(value)
	for _, c := range slices.Backward(attemptCookies(r)) {
		bytes += len(c.Value)
		if bytes <= maxAttemptsBytes && len(kept) < maxAttempts-1 {
			kept[c.Name] = true
		} else {
			setAttemptCookie(header, c.Name, "", -1)
		}
	}
	for _, n := range rand.Perm(maxAttempts) {
		if name := attemptCookieName(n); !kept[name] {
			setAttemptCookie(header, name, value, int(attemptLifetime.Seconds()))
			return
		}
	}
}

// setAttemptCookie sets a cookie that browsers also send when the provider redirects them to the callback.
func setAttemptCookie(header http.Header, name, value string, maxAge int) {
	cookie := http.Cookie{
		Name: name, Value: value, Path: "/", MaxAge: maxAge, Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode,
	}
	header.Add("Set-Cookie", cookie.String())
}
