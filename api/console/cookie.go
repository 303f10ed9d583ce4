package console

import (
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// keyOf returns the key in the console's cookie; zero where there is none that a session could have.
func keyOf(header http.Header) session.Key {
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

// setCookie gives the browser a key; "" takes it back. The cookie goes when the browser is closed.
func setCookie(header http.Header, key string) {
	cookie := http.Cookie{
		Name: protocol.ConsoleCookie, Value: key, Path: Path,
		Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	}
	if key == "" {
		cookie.MaxAge = -1
	}
	header.Add("Set-Cookie", cookie.String())
}
