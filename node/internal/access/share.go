package access

import "github.com/hydrastore/hydrastore/fsm"

// ShareOf names the share of a node's per-user limits that a session's key uses. A user entrusts some keys to others,
// who must not use up the user's own share. So there is one more share for all its sites, one for its delegated
// sessions, and one for the services of each policy. The user cannot obtain further ones.
func ShareOf(r *fsm.SessionRecord) string {
	_, isSiteKey := r.Audience.KeySite()
	switch {
	case r.User == "":
		return r.ID.String()
	case r.Confined:
		return r.User + "\x00policy " + r.Policy // no name contains a control character
	case isSiteKey || r.IsSiteSession():
		return ShareOfSites(r.User)
	case !r.Parent.IsZero():
		return r.User + "\x00delegated"
	}
	return r.User
}

// ShareOfSites is ShareOf for the sites of a user.
func ShareOfSites(user string) string { return user + "\x00sites" }

// shareOfPassword returns the share of the requests that a user authenticates with a password instead of a key.
func shareOfPassword(user string) string { return user + "\x00password" }
