package httpx

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strings"
)

const (
	// lastUserCookie holds the hash of the name that last logged in with this browser at this site.
	lastUserCookie = CookiePrefix + "hydrastore-user"
	// lastUserMaxAge is the longest lifetime that browsers accept, in seconds (RFC 6265bis).
	lastUserMaxAge = 400 * 24 * 60 * 60
	// maxExpiredBytes bounds the headers that delete cookies. The supplied nginx files accept 16 KiB of response headers.
	maxExpiredBytes = 4096
)

// ExpireCookiesOfOtherUser deletes the site's own cookies at a login, unless the browser's previous login was by the
// same user. A site that rejects or ignores Remote-User would otherwise continue the previous user's session.
// It reaches only the cookies that have Path=/ and no Domain.
func (m SessionCookieManager) ExpireCookiesOfOtherUser(header http.Header, r *http.Request, user string) {
	sum := sha256.Sum256([]byte(user))
	current := base64.RawURLEncoding.EncodeToString(sum[:sha256.Size/2])
	last, err := r.Cookie(lastUserCookie)
	ofSite := m.HeaderWithoutSessionCookie(r)
	isSameUser, isNewBrowser := err == nil && last.Value == current, err != nil && ofSite == ""
	if isSameUser || isNewBrowser {
		return
	}
	marker := m.NewCookie(current, lastUserMaxAge)
	marker.Name = lastUserCookie
	header.Add("Set-Cookie", marker.String())
	bytes := 0
	for pair := range strings.SplitSeq(ofSite, "; ") {
		expired := m.NewCookie("", -1)
		expired.Name, _, _ = strings.Cut(pair, "=")
		line := expired.String() // "" for an invalid name
		if line != "" && bytes+len(line) <= maxExpiredBytes {
			header.Add("Set-Cookie", line)
			bytes += len(line)
		}
	}
}
