package session

import (
	"context"
	"strings"
	"time"
	"unicode/utf8"
)

// An application is a program that stores its users' sessions here under its own keys and in its own format, as session
// libraries for Redis do. It has a service account, whose keys grant access to its keyspace only.
//
// The Redis key of a session contains the id that the browser holds, so it is as secret as a session key. The log
// stores a keyed hash of it.

const (
	// MaxApplications bounds the applications of a cluster.
	MaxApplications = 1024
	// MaxApplicationNameBytes bounds the name of an application or realm. It leaves space for user ids.
	MaxApplicationNameBytes = 64
	// MaxPatterns bounds Application.SessionPatterns, and MaxPatternBytes each of them.
	MaxPatterns     = 64
	MaxPatternBytes = 128
	// MaxProfileBytes bounds Application.Profile.
	MaxProfileBytes = 8 << 10
	// MinQuotaBytes is the lowest Application.MaxMemoryBytes, MaxQuotaBytes the highest.
	MinQuotaBytes = 64 << 10
	MaxQuotaBytes = 1 << 50
	// MaxPrefixBytes bounds the non-secret prefix of a session's Redis key.
	MaxPrefixBytes = 64
	// MaxPrefixes bounds an application's distinct session key prefixes per database. A session with a further prefix is
	// stored without one.
	MaxPrefixes = 64
	// MaxUserFieldBytes bounds Application.UserField.
	MaxUserFieldBytes = 256
	// DefaultApplicationValueBytes bounds a string, an element of a collection, and the whole value of a session, unless
	// limits.application_value says otherwise. MaxApplicationValueBytes is the highest value of that setting.
	DefaultApplicationValueBytes = 4 << 20
	MaxApplicationValueBytes     = 4 << 20
	// TombstoneLifetime is how long after a logout a stale write of the session is suppressed.
	TombstoneLifetime = 10 * time.Minute
	// MaxTombstones bounds the tombstones of the cluster. The one that expires first is dropped.
	MaxTombstones = 1_000_000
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
}

// ValidateApplication returns the first rule that a violates. It does not check that the policy exists.
func ValidateApplication(a Application) error {
	switch {
	case a.Name == "" || len(a.Name) > MaxApplicationNameBytes || strings.Contains(a.Name, "/"),
		a.Name == ClusterRealm:
		return Invalid("name", "must have 1 to %d bytes, no slash, and not be %q", MaxApplicationNameBytes, ClusterRealm)
	case len(a.Realm) > MaxApplicationNameBytes || strings.Contains(a.Realm, "/"):
		return Invalid("realm", "must have at most %d bytes and no slash", MaxApplicationNameBytes)
	case len(a.UserField) > MaxUserFieldBytes:
		return TooLarge("user_field", "must have at most %d bytes", MaxUserFieldBytes)
	case len(a.Framework) > MaxApplicationNameBytes || a.Framework != "" && a.Profile != "":
		return Invalid("framework", "must name a built-in profile, and excludes a custom profile")
	case len(a.Profile) > MaxProfileBytes || !utf8.ValidString(a.Profile):
		return Invalid("profile", "must be UTF-8 of at most %d bytes", MaxProfileBytes)
	case len(a.SessionPatterns) > MaxPatterns:
		return TooLarge("session_patterns", "must be at most %d", MaxPatterns)
	case a.MaxMemoryBytes != 0 && (a.MaxMemoryBytes < MinQuotaBytes || a.MaxMemoryBytes > MaxQuotaBytes):
		return Invalid("max_memory_bytes", "must be 0 (an equal share), or between 64 KiB and 1 PiB")
	case a.Eviction != "" && a.Eviction != EvictAnonymous && a.Eviction != EvictVolatileTTL && a.Eviction != EvictNothing:
		return Invalid("eviction", "must be %s, %s or %s", EvictAnonymous, EvictVolatileTTL, EvictNothing)
	}
	for _, pattern := range a.SessionPatterns {
		if pattern == "" || len(pattern) > MaxPatternBytes || !utf8.ValidString(pattern) {
			return Invalid("session_patterns", "must be UTF-8 of 1 to %d bytes each", MaxPatternBytes)
		}
	}
	return nil
}

// Applications serves applications and their administrators. Every call is authenticated.
type Applications interface {
	// OpenKeyspace authenticates a connection. An empty name selects the application that the key belongs to. It returns
	// CodeUnauthenticated if the key belongs to no application, or to a different one.
	OpenKeyspace(ctx context.Context, c Call, name string) (Keyspace, error)

	// CreateApplication creates the service account and its first key. Changes require ScopeAdmin, reads ScopeRead.
	CreateApplication(ctx context.Context, c Call, a Application) (ApplicationWithKey, error)
	ListApplications(ctx context.Context, c Call) ([]Application, ResponseMeta, error)
	GetApplication(ctx context.Context, c Call, name string) (Application, ResponseMeta, error)
	// UpdateApplication replaces all settings of an application except its name. It then reclassifies the stored keys as
	// sessions or plain keys, in the background if there are many.
	UpdateApplication(ctx context.Context, c Call, a Application) (Application, ResponseMeta, error)
	// IssueApplicationKey issues an additional key. Earlier keys stay valid until they are revoked.
	IssueApplicationKey(ctx context.Context, c Call, name string) (ApplicationWithKey, error)
	// DeleteApplication revokes all sessions of an application and deletes it.
	DeleteApplication(ctx context.Context, c Call, name string) (RevokeResult, error)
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
