package contract

import "time"

// The server's limits. docs/configuration.md documents them; those that clients must observe are in package session.
const (
	MaxPolicies            = 256
	MaxPoliciesPerUser     = 16
	MaxSitesPerUser        = 64
	MaxUserAgentBytes      = 512
	DefaultAttributeBytes  = 4 << 10   // one value, canonical JSON: see AttributeLimits
	DefaultAttributesBytes = 16 << 10  // names and values of a session together
	MaxAttributeBytes      = 64 << 10  // highest configurable value
	MaxAttributesBytes     = 128 << 10 // highest configurable value
	MaxAttributeDepth      = 32
	SealOverheadBytes      = 33 // added by sealing: marker, key id, nonce, tag
	MinPassphraseBytes     = 12
	MaxSealKeys            = 16 // maximum number of encryption keys in the cluster, and of passphrases per node
	MaxSealHolders         = 64 // nodes whose seal keys are known
	MaxIdempotencyRecords  = 1_000_000
	IdempotencyLifetime    = 10 * time.Minute // of replicated time
	MaxAttemptCounters     = 100_000          // of the login throttle, in the cluster
	MaxAttempts            = 1_000_000        // highest configurable limit of one counter
	MaxAttemptWindow       = 24 * time.Hour
	// a subnet is allowed this many times as many failed logins as a single client address
	SubnetAttemptsFactor = 3
	// maximum number of client networks remembered as having had a successful login
	MaxKnownNetworks     = 1_000_000
	KnownNetworkLifetime = 30 * 24 * time.Hour // after the last login, in replicated time
	// MaxNewNetworksPerUser is how many networks one user's logins can make known at once. It is replenished evenly over
	// KnownNetworkLifetime.
	MaxNewNetworksPerUser = 256
	// UnlockInterval is how often a caller who is no admin can reset the login throttle of one user.
	UnlockInterval = 30 * time.Minute
	// SeenUserLifetime is how long after a login the audit log names a directory's user in failed logins.
	SeenUserLifetime = 365 * 24 * time.Hour
	MaxSeenUsers     = 100_000

	ChallengeLifetime   = time.Minute               // of a login challenge, in replicated time
	MaxUsedChallenges   = 100_000                   // remembered at once, in the cluster
	ChallengesPerUser   = 500                       // per ChallengeLifetime and node, once half of those are used
	MaxSessions         = 1 << 25                   // per cluster; also the highest configurable session limit
	MaxUsers            = MaxSessions               // per cluster, with or without an account
	MaxSessionsPerOwner = 10_000                    // the highest limit on one user's or one address's sessions
	MaxTimeout          = 10 * 365 * 24 * time.Hour // upper bound of any policy timer
	// MaxSessionKeyTTL is what a longer TTL of a session key is shortened to. It fits a time.Duration, and exceeds the
	// 2^32 seconds that libraries use for "never".
	MaxSessionKeyTTL  = 200 * 365 * 24 * time.Hour
	MinIdleTimeout    = time.Second
	MaxTimestampBytes = 32        // of a timestamp in a session's value that a touch can advance
	MaxRetiredKeys    = 16        // earlier keys remembered per session
	MaxRotateGrace    = time.Hour // upper bound of a policy's rotate_grace_s
)

const (
	// LoginFailuresPerSecond and LoginFailuresBurst rate-limit the failed logins on this node that get their own log
	// entry, so that a flood of wrong passwords cannot fill the log. The rest are reported as one count.
	LoginFailuresPerSecond = 10
	LoginFailuresBurst     = 50
)

// The range of a user's memory quota. The minimum holds a session with MaxAttributesBytes and its site sessions.
const (
	MinUserBytes int64 = 256 << 10
	MaxUserBytes int64 = 1 << 40
)

// MaxCookieLifetime is the longest time for which browsers keep a cookie (RFC 6265bis, section 5.5).
const MaxCookieLifetime = 400 * 24 * time.Hour
