package session

import (
	"context"
	"strings"
	"time"
	"unicode/utf8"
)

// An application is a program that keeps its users' sessions here under names and in a form of its own, as session
// libraries do that speak the Redis protocol. It has a service account, whose keys open its space of sessions and no
// other.
//
// A name contains the id that a browser holds, so it is as secret as a key. The log has a keyed hash of it.

const (
	// MaxApplications bounds the applications of a cluster.
	MaxApplications = 1024
	// MaxApplicationNameBytes bounds the name of an application, and of a table of users. It leaves room for users' ids.
	MaxApplicationNameBytes = 64
	// MaxPatterns bounds Application.SessionPatterns, and MaxPatternBytes each of them.
	MaxPatterns     = 64
	MaxPatternBytes = 128
	// MaxProfileBytes bounds Application.Profile.
	MaxProfileBytes = 8 << 10
	// MinQuotaBytes is the lowest Application.MaxMemoryBytes, MaxQuotaBytes the highest.
	MinQuotaBytes = 64 << 10
	MaxQuotaBytes = 1 << 50
	// MaxPrefixBytes bounds the part of a name that is no secret.
	MaxPrefixBytes = 64
	// MaxPrefixes bounds how many different ones an application has, in each database. Further sessions have none.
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
	// PeopleOfCluster in Application.People means the cluster's own accounts.
	PeopleOfCluster = "cluster"
	// NoUserField in Application.UserField means that values do not tell who is logged in.
	NoUserField = "none"
)

// Application describes an application.
type Application struct {
	Name   string // of its service account, folded; without "/"
	Policy string // of its sessions
	// Framework names a built-in profile; Profile is the YAML source of an own one. With neither, the framework is
	// detected at the first login and stored here. See docs/profiles.md.
	Framework, Profile string
	// UserField overrides the profile's path of the user id; NoUserField means that values are not parsed.
	UserField string
	People    string // whose users they are: applications that say the same share them. "" = Name
	// SessionPatterns are the names of its session keys beside those of the profile. All other keys are plain.
	SessionPatterns []string
	MaxMemoryBytes  int64    // its quota; 0 = an equal share of the cluster's budget
	Eviction        Eviction // "" = EvictAnonymous
	ScriptsDisabled bool

	CreatedAt time.Time
	Sessions  int // that live
	Usage     ApplicationUsage
	// Warnings are sentences on why a revocation may leave a user logged in, with the remedy.
	Warnings []string
}

// ValidateApplication tells what is wrong with an application. That its policy exists is for others to judge.
func ValidateApplication(a Application) error {
	switch {
	case a.Name == "" || len(a.Name) > MaxApplicationNameBytes || strings.Contains(a.Name, "/"),
		a.Name == PeopleOfCluster:
		return Invalid("name", "must have 1 to %d bytes, no slash, and not be %q", MaxApplicationNameBytes, PeopleOfCluster)
	case len(a.People) > MaxApplicationNameBytes || strings.Contains(a.People, "/"):
		return Invalid("realm", "must have at most %d bytes and no slash", MaxApplicationNameBytes)
	case len(a.UserField) > MaxUserFieldBytes:
		return TooLarge("user_field", "must have at most %d bytes", MaxUserFieldBytes)
	case len(a.Framework) > MaxApplicationNameBytes || a.Framework != "" && a.Profile != "":
		return Invalid("framework", "must name a built-in profile, and excludes an own profile")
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

// Applications serves the programs that keep sessions of their own, and those who look after them. Calls are
// authenticated as everywhere.
type Applications interface {
	// OpenKeyspace authenticates a connection. name "" = whichever application the key belongs to. CodeUnauthenticated:
	// the key opens no application, or another one.
	OpenKeyspace(ctx context.Context, c Call, name string) (Keyspace, error)

	// CreateApplication makes the account, and a key for it. The rest is for admins, too.
	CreateApplication(ctx context.Context, c Call, a Application) (NewApplication, error)
	ListApplications(ctx context.Context, c Call) ([]Application, Meta, error)
	GetApplication(ctx context.Context, c Call, name string) (Application, Meta, error)
	// UpdateApplication replaces all but the name, and reclassifies the stored keys: in the background if they are many.
	UpdateApplication(ctx context.Context, c Call, a Application) (Application, Meta, error)
	// IssueApplicationKey gives an application another key. Earlier ones work until somebody revokes them.
	IssueApplicationKey(ctx context.Context, c Call, name string) (NewApplication, error)
	// DeleteApplication ends all of an application's sessions and removes it.
	DeleteApplication(ctx context.Context, c Call, name string) (Revoked, error)
}

// NewApplication is an application with a key, which is revealed here only.
type NewApplication struct {
	Application
	Key Key
	// Address has the key, for the application's session library: redis://shop:KEY@HOST:8703. "" = the node that answers
	// does not speak the Redis protocol.
	Address string
	Meta
}
