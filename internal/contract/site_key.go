package contract

import "time"

const (
	// MaxSiteKeys bounds the site keys of one user. Each confirmation of the user rewrites all of them.
	MaxSiteKeys = 16
	// SiteKeyGrace is how long site keys work after a directory or an identity provider has last confirmed their user. It
	// spans the night between two working days.
	SiteKeyGrace = 24 * time.Hour
	// FieldSiteKey is the Field of the errors that tell a user why no site key was created.
	FieldSiteKey = "site_key"
)

// NewSiteKey describes a site key to create.
type NewSiteKey struct {
	Site  string // the host, as for session.SiteAudience
	Label string // names the program in the user's list; required
}
