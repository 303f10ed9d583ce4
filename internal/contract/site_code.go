package contract

import (
	"crypto/sha256"
	"encoding/base64"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// SiteCodeLifetime is how long a hand-off code is valid. A browser redeems it with its next request; RFC 6749, section
// 4.1.2, allows an authorization code ten minutes.
const SiteCodeLifetime = time.Minute

// SiteChallenge returns the value that binds a hand-off code to a browser: the SHA-256, in base64url, of the secret
// verifier in that browser's cookie at the site. This is the method S256 of RFC 7636.
func SiteChallenge(verifier string) string {
	sum := sha256.Sum256([]byte(verifier))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// SiteHandoff names the site and the browser for which a login host issues a hand-off code.
type SiteHandoff struct {
	Site      string // see SiteAudience
	Challenge string // see SiteChallenge
	Embedded  bool   // a page has caused it, with a frame, image or script; it then counts as a request of a site
}

// CodeHash returns the hash under which a hand-off code is stored. Another site or browser yields another hash. No
// session key has this hash, because the hashed bytes begin with a zero byte.
func (h SiteHandoff) CodeHash(code string) (sum session.KeyHash) {
	hash := sha256.New()
	WriteLengthPrefixed(hash, "site code", h.Site, h.Challenge, code)
	hash.Sum(sum[:0])
	return sum
}
