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
func (m SessionCookieManager) Enabled() bool { return m.name != "" }

// Value returns the value of the session cookie, and whether it was sent. Duplicate cookies yield an empty value,
// because no browser sends them.
func (m SessionCookieManager) Value(r *http.Request) (string, bool) {
	if !m.Enabled() {
		return "", false
	}
	found := r.CookiesNamed(m.name)
	switch len(found) {
	case 0:
		return "", false
	case 1:
		return found[0].Value, true
	}
	return "", true
}

// SessionKey returns the key in the session cookie, or the zero Key if it is missing or malformed.
func (m SessionCookieManager) SessionKey(r *http.Request) session.Key {
	text, presented := m.Value(r)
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
func (m SessionCookieManager) SetOrClear(header http.Header, r *http.Request, issued *session.IssuedSession) {
	if issued.Key.IsZero() {
		m.Clear(header, r)
		return
	}
	m.SetIfSameOrigin(header, r, issued)
}

// CheckOrigin rejects a write that may be cross-origin, because browsers attach the cookie to those too.
func (m SessionCookieManager) CheckOrigin(r *http.Request) error {
	if r.Method == http.MethodGet || r.Method == http.MethodHead || IsSameOrigin(r) {
		return nil
	}
	return session.Errorf(session.CodeForbidden,
		"a write with a session cookie must come from the same origin: neither Sec-Fetch-Site nor Origin confirms that")
}

// SetIfSameOrigin sets the cookie for a same-origin browser login, and requests device binding if the policy offers it.
// Clients that send no Origin get no cookie.
func (m SessionCookieManager) SetIfSameOrigin(header http.Header, r *http.Request, issued *session.IssuedSession) {
	if m.Enabled() && IsSameOrigin(r) {
		m.Set(header, issued)
	}
}

// Set is SetIfSameOrigin for a caller that has ruled out login CSRF by other means.
func (m SessionCookieManager) Set(header http.Header, issued *session.IssuedSession) {
	header.Add("Set-Cookie", m.NewCookie(issued.Key.Reveal(), apiv1.CeilSeconds(issued.CookieLifetime)).String())
	if issued.Registration != "" {
		header.Set(device.HeaderRegistration, m.Devices.RegistrationHeader(issued.Registration))
	}
}

// Clear expires the cookie if the request has one.
func (m SessionCookieManager) Clear(header http.Header, r *http.Request) {
	if _, presented := m.Value(r); presented {
		header.Add("Set-Cookie", m.NewCookie("", -1).String())
	}
}

// NewCookie returns the session cookie. maxAge is in seconds, as in http.Cookie.
func (m SessionCookieManager) NewCookie(value string, maxAge int) *http.Cookie {
	return &http.Cookie{
		Name:     m.name,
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
func (m SessionCookieManager) HeaderWithoutSessionCookie(r *http.Request) string {
	var kept []string
	for _, line := range r.Header["Cookie"] {
		for pair := range strings.SplitSeq(line, ";") {
			pair = strings.Trim(pair, " \t")
			name, _, _ := strings.Cut(pair, "=")
			if name = strings.Trim(name, " \t"); pair != "" && name != m.name && !isReservedCookie(name) {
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
