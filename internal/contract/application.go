package contract

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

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
	// MaxPrefixBytes bounds the part of a session key's name before the id.
	MaxPrefixBytes = 64
	// MaxUserFieldBytes bounds Application.UserField.
	MaxUserFieldBytes = 256
	// DefaultApplicationValueBytes bounds a string, an element of a collection, and the whole value of a session, unless
	// limits.application_value says otherwise. MaxApplicationValueBytes is the highest value of that setting.
	DefaultApplicationValueBytes = 4 << 20
	MaxApplicationValueBytes     = keyspace.MaxElementBytes
	// TombstoneLifetime is how long after a logout a stale write of the session is suppressed.
	TombstoneLifetime = 10 * time.Minute
	// MaxTombstones bounds the tombstones of the cluster. At the limit, the application that has the most loses one.
	MaxTombstones = 1_000_000
)

// ValidateApplication returns the first rule that a violates. It does not check that the policy exists.
func ValidateApplication(a session.Application) error {
	switch {
	case a.Name == "" || len(a.Name) > MaxApplicationNameBytes || strings.Contains(a.Name, "/"),
		a.Name == session.ClusterRealm:
		return session.Invalid("name", "must have 1 to %d bytes, no slash, and not be %q", MaxApplicationNameBytes,
			session.ClusterRealm)
	case len(a.Realm) > MaxApplicationNameBytes || strings.Contains(a.Realm, "/"):
		return session.Invalid("realm", "must have at most %d bytes and no slash", MaxApplicationNameBytes)
	case len(a.UserField) > MaxUserFieldBytes:
		return session.TooLarge("user_field", "must have at most %d bytes", MaxUserFieldBytes)
	case len(a.Framework) > MaxApplicationNameBytes:
		return session.Invalid("framework", "must name a built-in profile")
	case a.Framework != "" && a.Profile != "":
		return session.Invalid("framework", "cannot be combined with a custom profile")
	case len(a.Profile) > MaxProfileBytes || !utf8.ValidString(a.Profile):
		return session.Invalid("profile", "must be UTF-8 of at most %d bytes", MaxProfileBytes)
	case len(a.SessionPatterns) > MaxPatterns:
		return session.TooLarge("session_patterns", "must be at most %d", MaxPatterns)
	case a.MaxMemoryBytes != 0 && (a.MaxMemoryBytes < MinQuotaBytes || a.MaxMemoryBytes > MaxQuotaBytes):
		return session.Invalid("max_memory_bytes", "must be 0 (an equal share), or between 64 KiB and 1 PiB")
	case a.Eviction != "" && a.Eviction != session.EvictAnonymous && a.Eviction != session.EvictVolatileTTL &&
		a.Eviction != session.EvictNothing:
		return session.Invalid("eviction", "must be %s, %s or %s", session.EvictAnonymous, session.EvictVolatileTTL,
			session.EvictNothing)
	}
	for _, pattern := range a.SessionPatterns {
		if pattern == "" || len(pattern) > MaxPatternBytes || !utf8.ValidString(pattern) {
			return session.Invalid("session_patterns", "must be UTF-8 of 1 to %d bytes each", MaxPatternBytes)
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
	CreateApplication(ctx context.Context, c Call, a session.Application) (session.ApplicationWithKey, error)
	ListApplications(ctx context.Context, c Call) ([]session.Application, session.ResponseMeta, error)
	GetApplication(ctx context.Context, c Call, name string) (session.Application, session.ResponseMeta, error)
	// SurveyApplication describes a sample of the application's keys, and proposes a profile if no user is recognised.
	SurveyApplication(ctx context.Context, c Call, name string) (session.KeySurvey, session.ResponseMeta, error)
	// UpdateApplication changes the given settings, and undoes no concurrent change of the others. It then reclassifies
	// the stored keys as sessions or plain keys, in the background if there are many.
	UpdateApplication(
		ctx context.Context, c Call, name string, ch session.ApplicationChange,
	) (session.Application, session.ResponseMeta, error)
	// FindApplicationSession describes the keys that belong to a cookie; see session.CookieQuery.
	FindApplicationSession(
		ctx context.Context, c Call, name, cookie string,
	) (session.SessionLookup, session.ResponseMeta, error)
	// FindApplicationBans returns the bans in force on the keys that belong to a cookie. A ban is stored under a digest of
	// its key and its user, so only those of the users in history are found, and those without a user.
	FindApplicationBans(
		ctx context.Context, c Call, q session.CookieQuery, history []session.HistoryEvent,
	) ([]session.KeyBan, error)
	// IssueApplicationKey issues an additional key. Earlier keys stay valid until they are revoked.
	IssueApplicationKey(ctx context.Context, c Call, name string) (session.ApplicationWithKey, error)
	// DeleteApplication revokes all sessions of an application and deletes it.
	DeleteApplication(ctx context.Context, c Call, name string) (session.RevokeResult, error)
}

// NormalizeApplication validates the settings of an application and returns it in canonical form.
func NormalizeApplication(a session.Application) (session.Application, error) {
	var err error
	if a.Name, err = username.Fold(a.Name); err != nil {
		return a, withField(err, "name")
	}
	if a.Realm != "" {
		if a.Realm, err = username.Fold(a.Realm); err != nil {
			return a, withField(err, "realm")
		}
	}
	if a.Realm == a.Name {
		a.Realm = ""
	}
	if a.Policy == "" {
		a.Policy = PresetApplication
	}
	if err := ValidatePolicyName(a.Policy); err != nil {
		return a, err
	}
	if a.Eviction == "" {
		a.Eviction = session.EvictAnonymous
	}
	a.SessionPatterns = slices.Compact(slices.Sorted(slices.Values(a.SessionPatterns)))
	if !utf8.ValidString(a.UserField) {
		return a, session.Invalid("user_field", "must be valid UTF-8")
	}
	return a, ValidateApplication(a)
}

// withField returns a copy of a coded error with its Field replaced.
func withField(err error, field string) error {
	if e, ok := errors.AsType[*session.Error](err); ok {
		named := *e
		named.Field = field
		return &named
	}
	return err
}

// UnlimitedSessionsNote tells the operator how to limit sessions that have no TTL, under a policy without a timeout.
func UnlimitedSessionsNote(policy string) string {
	return "Sessions without a TTL stay until they are deleted. To end them after 30 days without use, in all " +
		"applications with this policy, run `hydrastore policy set " + policy + " --idle-timeout 720h`."
}
