package session

import "time"

// MaxCookieBytes bounds the text from which an application's session is found: twice a browser's limit for a cookie.
const MaxCookieBytes = 8 << 10

// SessionLookup is what a cluster knows about the id in an application's cookie. It contains neither that id, nor the
// name or a value of a key.
type SessionLookup struct {
	Profile string      // the name of the application's profile; "" = none yet
	Keys    []StoredKey // empty if the session has ended or never existed; some libraries use several keys
	Bans    []KeyBan    // a separate search finds them, because it needs the history
	// Fingerprints select the events of the stored keys or, without those, of all names that the id may have had. There
	// is at least one.
	Fingerprints []KeyFingerprint
}

// KeyBan is left by a revocation. While it lasts, the user cannot log in under the key, and needs a new cookie.
type KeyBan struct {
	User string        // "" = every value whose user cannot be read
	TTL  time.Duration // in whole seconds, rounded up
}

// StoredKey describes a key of an application.
type StoredKey struct {
	Database   int
	Session    ID            // zero for a plain key
	User       string        // "" = none
	Unreadable bool          // the profile cannot read the value, so User may be missing or outdated
	Type       string        // as TYPE replies
	Bytes      int           // of the value, or of all its elements
	TTL        time.Duration // in whole seconds, rounded up; 0 = none
	// Fields are the sorted names of at most 100 members of a session's value, two levels deep, such as "passport.user".
	// "*" replaces a part that looks like an id or an address.
	Fields []string
}

// CookieQuery asks for an application's session. Cookie opens that session, so a CookieQuery must not be logged.
type CookieQuery struct {
	Application string
	// Cookie is the cookie's value as a browser has it, NAME=VALUE, a Cookie header, the id, or the name of the key.
	Cookie string
	Before string // HistoryPage.Next of an earlier response; "" = start with the newest event
}
