package api

import (
	"net/http"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
)

// headerFilterCookies is how a proxy requests the site's cookies in the forward-auth response. Browsers do not let
// scripts set Sec- headers (Fetch Standard, "forbidden request-header"), so a page cannot read HttpOnly cookies by it.
const headerFilterCookies = "Sec-Hydrastore-Filter-Cookies"

// siteCookies returns the request's cookies without Hydrastore's, as one Cookie header value. It avoids
// Request.Cookies, which drops values that browsers send and sites accept, such as JSON.
func (k cookies) siteCookies(r *http.Request) string {
	var kept []string
	for _, line := range r.Header["Cookie"] {
		for pair := range strings.SplitSeq(line, ";") {
			pair = strings.Trim(pair, " \t")
			name, _, _ := strings.Cut(pair, "=")
			if name = strings.Trim(name, " \t"); pair != "" && name != k.name && name != protocol.ConsoleCookie {
				kept = append(kept, pair)
			}
		}
	}
	return strings.Join(kept, "; ")
}
