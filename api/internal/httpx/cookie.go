package httpx

import (
	"net/http"
	"strings"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/device"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// CookiePrefix makes browsers require Secure, Path=/ and no Domain, so that a sibling host cannot set the cookie.
	CookiePrefix = "__Host-"
	// TokenAlphabet holds the characters allowed in cookie names, session keys and encoded log positions.
	TokenAlphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
)

// SessionCookieManager reads and writes a server's session cookie. The zero value disables cookies.
type SessionCookieManager struct {
	name    string
	Devices device.EndpointPaths // device binding endpoints
}

// NewSessionCookieManager returns a manager for the cookie "__Host-"+name; an empty name disables cookies. prefix is
// the path prefix of the device binding endpoints.
func NewSessionCookieManager(name, prefix string) SessionCookieManager {
	if name == "" {
		return SessionCookieManager{}
	}
	return SessionCookieManager{
		name: CookiePrefix + strings.TrimPrefix(name, CookiePrefix), Devices: device.EndpointPathsWithPrefix(prefix),
	}
}

// Enabled reports whether the server uses a session cookie.
func (k SessionCookieManager) Enabled() bool { return k.name != "" }

// Value returns the value of the session cookie, and whether it was sent. Duplicate cookies yield an empty value,
// because no browser sends them.
func (k SessionCookieManager) Value(r *http.Request) (string, bool) {
	if !k.Enabled() {
		return "", false
	}
	found := r.CookiesNamed(k.name)
	switch len(found) {
	case 0:
		return "", false
	case 1:
		return found[0].Value, true
	}
	return "", true
}

// SessionKey returns the key in the session cookie, or the zero Key if it is missing or malformed.
func (k SessionCookieManager) SessionKey(r *http.Request) session.Key {
	text, presented := k.Value(r)
	if !presented {
		return session.Key{}
	}
	key, err := session.ParseKey(text)
	if err != nil {
		return session.Key{}
	}
	return key
}

// SetOrClear stores the issued key in the session cookie, or clears the cookie if the key is zero.
func (k SessionCookieManager) SetOrClear(header http.Header, r *http.Request, issued *session.IssuedSession) {
	if issued.Key.IsZero() {
		k.Clear(header, r)
		return
	}
	k.SetIfSameOrigin(header, r, issued)
}

// CheckOrigin rejects a write that may be cross-origin, because browsers attach the cookie to those too.
func (k SessionCookieManager) CheckOrigin(r *http.Request) error {
	if r.Method == http.MethodGet || r.Method == http.MethodHead || IsSameOrigin(r) {
		return nil
	}
	return session.Errorf(session.CodeForbidden,
		"a write with a session cookie must come from the same origin: neither Sec-Fetch-Site nor Origin confirms that")
}

// SetIfSameOrigin sets the cookie for a same-origin browser login, and requests device binding if the policy offers it.
// Clients that send no Origin get no cookie.
func (k SessionCookieManager) SetIfSameOrigin(header http.Header, r *http.Request, issued *session.IssuedSession) {
	if k.Enabled() && IsSameOrigin(r) {
		k.Set(header, issued)
	}
}

// Set is SetIfSameOrigin for a caller that has ruled out login CSRF by other means.
func (k SessionCookieManager) Set(header http.Header, issued *session.IssuedSession) {
	header.Add("Set-Cookie", k.NewCookie(issued.Key.Reveal(), apiv1.CeilSeconds(issued.CookieLifetime)).String())
	if issued.Registration != "" {
		header.Set(device.HeaderRegistration, k.Devices.RegistrationHeader(issued.Registration))
	}
}

// Clear expires the cookie if the request has one.
func (k SessionCookieManager) Clear(header http.Header, r *http.Request) {
	if _, presented := k.Value(r); presented {
		header.Add("Set-Cookie", k.NewCookie("", -1).String())
	}
}

// NewCookie returns the session cookie. maxAge is in seconds, as in http.Cookie.
func (k SessionCookieManager) NewCookie(value string, maxAge int) *http.Cookie {
	return &http.Cookie{
		Name:     k.name,
		Value:    value,
		Path:     "/",
		MaxAge:   maxAge,
		Secure:   true,
		HttpOnly: true,
		SameSite: http.SameSiteLaxMode,
	}
}

// HeaderWithoutSessionCookie returns the request's cookies without Hydrastore's, as one Cookie header value. It avoids
// Request.Cookies, which drops values that browsers send and sites accept, such as JSON.
func (k SessionCookieManager) HeaderWithoutSessionCookie(r *http.Request) string {
	var kept []string
	for _, line := range r.Header["Cookie"] {
		for pair := range strings.SplitSeq(line, ";") {
			pair = strings.Trim(pair, " \t")
			name, _, _ := strings.Cut(pair, "=")
			if name = strings.Trim(name, " \t"); pair != "" && name != k.name && !isReservedCookie(name) {
				kept = append(kept, pair)
			}
		}
	}
	return strings.Join(kept, "; ")
}

// isReservedCookie reports whether a cookie name is reserved for Hydrastore. Every cookie that Hydrastore sets, except
// the session cookie, must have such a name, or protected sites receive it.
func isReservedCookie(name string) bool {
	return strings.HasPrefix(name, CookiePrefix+"hydrastore") || strings.HasPrefix(name, "__Secure-hydrastore")
}
