package session

import "strings"

// Audience names where a session's key is valid. Anywhere else the key is treated as unknown (docs/adr/0106).
type Audience string

// The audiences other than those of a site. That of a protocol equals the protocol's name.
const (
	AudienceAPI         Audience = "" // the REST API, as a bearer token
	AudienceConsole     Audience = "console"
	AudienceRedis       Audience = "redis" // an application's key
	AudienceFairCom     Audience = "faircom"
	AudienceNetX        Audience = "netx"
	AudienceLiveJournal Audience = "livejournal"
)

const (
	siteAudiencePrefix    = "site:"
	siteKeyAudiencePrefix = "key:"
)

// SiteAudience returns the audience of a protected site: forward auth, the pages and the session cookie at one host.
// host is in lower case and has no port, because browsers do not separate cookies by port (RFC 6265, section 8.5).
func SiteAudience(host string) Audience { return Audience(siteAudiencePrefix + host) }

// Site returns the host of a SiteAudience, and false for any other audience.
func (a Audience) Site() (host string, isSite bool) {
	if host, isSite = strings.CutPrefix(string(a), siteAudiencePrefix); !isSite {
		return "", false
	}
	return host, true
}

// SiteKeyAudience returns the audience of the site keys for a host. Only forward auth accepts them.
func SiteKeyAudience(host string) Audience { return Audience(siteKeyAudiencePrefix + host) }

// KeySite returns the host of a SiteKeyAudience, and false for any other audience.
func (a Audience) KeySite() (host string, isSiteKey bool) {
	if host, isSiteKey = strings.CutPrefix(string(a), siteKeyAudiencePrefix); !isSiteKey {
		return "", false
	}
	return host, true
}

// IsBrowser reports whether a is the audience of a site or of the console, whose keys are kept in cookies.
func (a Audience) IsBrowser() bool {
	_, isSite := a.Site()
	return isSite || a == AudienceConsole
}
