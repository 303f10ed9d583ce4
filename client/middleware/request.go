package middleware

import (
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// maxUserAgentBytes is as much as a node keeps of a user agent. It rejects a request with headers of more than 16 KiB.
const maxUserAgentBytes = 512

// presentedKey returns the key, address and user agent of a request. It fails with session.CodeUnauthenticated if the
// key is missing or malformed. The result is always acceptable to a node, so that no request can provoke a 500.
func (a *Authenticator) presentedKey(r *http.Request) (session.PresentedKey, error) {
	text, err := a.keyText(r)
	if err != nil {
		return session.PresentedKey{}, err
	}
	key, err := session.ParseKey(text)
	if err != nil {
		return session.PresentedKey{}, err
	}
	address, _ := netip.ParseAddr(a.config.ClientIP(r)) // an invalid address is not sent
	userAgent := r.UserAgent()
	return session.PresentedKey{
		Key:       key,
		Address:   address.WithZone("").Unmap(),
		UserAgent: userAgent[:min(len(userAgent), maxUserAgentBytes)],
	}, nil
}

// keyText returns the bearer token or else the cookie's value. It ignores other authentication schemes, which a proxy
// in front of the application may use.
func (a *Authenticator) keyText(r *http.Request) (string, error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") {
		return strings.TrimLeft(token, " "), nil
	}
	switch cookies := r.CookiesNamed(a.config.Cookie); len(cookies) {
	case 0:
		return "", session.Errorf(session.CodeUnauthenticated, "the request has no session key")
	case 1:
		return cookies[0].Value, nil
	default: // a sibling host may have set one of them
		return "", session.Errorf(session.CodeUnauthenticated, "the request has several session cookies")
	}
}

func remoteIP(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr // middleware for proxies often stores an address without a port
	}
	return host
}
