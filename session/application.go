package session

import "time"

// An application is a program that stores its users' sessions here under its own keys and in its own format, as session
// libraries for Redis do. It has a service account, whose keys grant access to its keyspace only.
//
// The Redis key of a session contains the id that the browser holds, so it is as secret as a session key. The log
// stores a keyed hash of it.

const (
	// ClusterRealm in Application.Realm selects the cluster's own accounts.
	ClusterRealm = "cluster"
	// NoUserField in Application.UserField means that values do not identify the logged-in user.
	NoUserField = "none"
)

// Application describes an application.
type Application struct {
	Name   string // of its service account, folded; without "/"
	Policy string // of its sessions
	// Framework names a built-in profile; Profile is the YAML source of a custom one. With neither, the framework is
	// detected at the first login and stored here. See docs/profiles.md.
	Framework, Profile string
	// UserField overrides the profile's path of the user id; NoUserField means that values are not parsed.
	UserField string
	Realm     string // applications in the same realm share their users; "" = Name
	// SessionPatterns match session keys in addition to the profile's patterns. All other keys are plain.
	SessionPatterns []string
	MaxMemoryBytes  int64    // its quota; 0 = an equal share of the cluster's budget
	Eviction        Eviction // "" = EvictAnonymous
	ScriptsDisabled bool

	CreatedAt time.Time
	Sessions  int // active sessions
	Usage     ApplicationUsage
	// Warnings are sentences on why a revocation may leave a user logged in, with the remedy.
	Warnings []string
	// Notes are sentences on settings that the operator may want to change. Commands in them are enclosed in backticks.
	Notes []string
}

// ApplicationWithKey is an application with a key, which is revealed here only.
type ApplicationWithKey struct {
	Application
	Key Key
	// Address is the URL for the application's session library, including the key: redis://shop:KEY@HOST:8703. It is empty
	// if the responding node does not serve the Redis protocol.
	Address string
	ResponseMeta
}

// Eviction selects the keys that an application loses when it reaches its memory quota.
type Eviction string

// The eviction policies. None of them evicts a session that has a user, or whose value could not be parsed, or any
// session of an application whose users are not recognised.
const (
	// evicts anonymous sessions that were never used again, oldest first, then the others by last use; the default
	EvictAnonymous Eviction = "anonymous"
	// evicts anonymous sessions first, then plain keys with a TTL, nearest expiry first
	EvictVolatileTTL Eviction = "volatile-ttl"
	EvictNothing     Eviction = "noeviction"
)
