package session

import (
	"encoding/json"
	"net/netip"
	"time"
)

// Session is the public view of a session at one moment of the replicated clock. It never holds the key.
type Session struct {
	ID          ID
	Number      uint64 // 1, 2, 3 … per user
	User        string
	Policy      string
	Audience    Audience // where the key is valid
	CreatedAt   time.Time
	LastUsedAt  time.Time     // last recorded use, accurate to the touch window
	ExpiresAt   time.Time     // guaranteed valid until then; zero = never expires
	IdleTimeout time.Duration // per-session or the policy's; 0 = none
	Permanent   bool          // never expires
	// Prompt reports that the inactivity timeout is less than PromptPeriod away, so the user should be prompted.
	Prompt            bool
	ClientAddress     netip.Addr // invalid = unknown
	UserAgent         string
	AttributesVersion uint64    // log index of the last change of the attributes
	AuthTime          time.Time // when the user last authenticated
	Methods           []Method  // authentication methods, sorted
	// SecondFactor reports that the authentication at AuthTime included a second factor. A trusted login has none.
	SecondFactor bool
	// Application is the application that stores the session over the Redis protocol; "" = none. The session's value is in
	// the application's own format and is not exposed here.
	Application string
	Anonymous   bool // no user has logged in yet; User is empty
	// Label is a name that the user gave the session; "" = none.
	Label string
	// Parent is the session that this delegated session acts for and ends with; zero = none.
	Parent      ID
	DeviceBound bool // its keys are short-lived, and only the user's device can renew them
	// Reserved holds protocol-specific attributes, with "hydrastore." stripped from their names. Only protocol
	// handlers read and write them. They count toward the attribute limits.
	Reserved Attributes
}

// IsSiteSession reports whether a login host has handed the session to a site. It is a delegated session without a
// label, and shares the timers of its parent. Logging it out ends the parent, and so the sessions of all sites.
func (s Session) IsSiteSession() bool { return !s.Parent.IsZero() && s.Label == "" }

// Attributes are a session's named values: canonical JSON, within the limits of this package. The values in a result
// are read-only, because a node may share them between results.
type Attributes map[string]json.RawMessage

// AttributePatch is a merge patch of top-level keys: JSON null deletes, any other value replaces whole.
type AttributePatch map[string]json.RawMessage

// PresentedKey is a user's key as a service presents it.
type PresentedKey struct {
	Key       Key
	Address   netip.Addr // invalid = not provided
	UserAgent string
}

// CheckResult is the result of checking a valid key.
type CheckResult struct {
	Session
	Roles []Role // effective roles: those given to the session that its user still has
	// UserInfo combines the current values of the user's account with those from a directory or an identity provider.
	// A delegated session has its parent's.
	UserInfo
	DisplayName string // the user's full name according to an identity provider; "" = unknown
	// GroupsExpired reports that a site key is suspended. Groups is empty until its user logs in again.
	// For a site key, it reports that the key is suspended.
	GroupsExpired bool
	// Rotate reports that the client should rotate its key: the session's roles would change, or the presented key has
	// already been replaced.
	Rotate     bool
	Attributes Attributes
	// decrypted sealed attributes, visible to the key's holder and to services; nil = none, or not visible
	Sealed Attributes
	At     time.Time // replicated time, as known to the responding node
	ResponseMeta
}
