package console

import (
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// keyFromCookie returns the key in the console cookie, or the zero key if it is absent or malformed.
func keyFromCookie(header http.Header) session.Key {
	found := (&http.Request{Header: header}).CookiesNamed(protocol.ConsoleCookie)
	if len(found) != 1 {
		return session.Key{}
	}
	key, err := session.ParseKey(found[0].Value)
	if err != nil {
		return session.Key{}
	}
	return key
}

// setCookie sets the console cookie, or deletes it if key is "". The cookie expires when the browser closes.
func setCookie(header http.Header, key string) {
	cookie := http.Cookie{
		Name: protocol.ConsoleCookie, Value: key, Path: "/",
		Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	}
	if key == "" {
		cookie.MaxAge = -1
	}
	header.Add("Set-Cookie", cookie.String())
}
