package contract

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// MaxAudienceBytes bounds an audience, so that its length fits into one byte.
const MaxAudienceBytes = 255

// ValidateSiteHost returns CodeInvalid unless host is a valid argument of SiteAudience.
func ValidateSiteHost(host string) error {
	isIPv6 := strings.Count(host, ":") > 1 && strings.Trim(host, "0123456789abcdef:.") == ""
	isName := host != "" && strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789.-_") == ""
	if (!isName && !isIPv6) || len(session.SiteAudience(host)) > MaxAudienceBytes {
		return session.Invalid("site", "must be a host name in lower case, without scheme and port, such as wiki.example.com")
	}
	return nil
}

// NormalizeSites validates, sorts and dedupes the hosts for which a service may perform trusted logins.
func NormalizeSites(hosts []string) ([]string, error) {
	if len(hosts) > MaxSitesPerUser {
		return nil, session.TooLarge("sites", "a service has at most %d sites", MaxSitesPerUser)
	}
	for _, host := range hosts {
		if err := ValidateSiteHost(host); err != nil {
			return nil, withField(err, "sites")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(hosts))), nil
}

// PolicyAudience returns the audience of a session that is neither a site's nor the console's. The policy of a
// compatibility protocol is for that protocol only.
func PolicyAudience(policy string) session.Audience {
	switch policy {
	case PresetFairCom:
		return session.AudienceFairCom
	case PresetNetX:
		return session.AudienceNetX
	case PresetLiveJournalShort, PresetLiveJournalLong:
		return session.AudienceLiveJournal
	}
	return session.AudienceAPI
}
