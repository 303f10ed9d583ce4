package session

import (
	"context"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Keyspace is one client connection's access to the keys of an application. Exec and Watch belong to one goroutine at a
// time; the other methods are safe for concurrent use. It holds no resources and needs no closing.
type Keyspace interface {
	// Application returns the application's settings and usage from this node's local state, which may be stale.
	Application() Application
	// Authorized reports whether the key is still valid for the application, as far as this node knows.
	Authorized() bool
	// Clone returns an independent Keyspace with the same key.
	Clone() Keyspace

	// Exec runs a pipeline of transactions in order, each atomically and linearizably. It returns the results of a
	// prefix of them, at least one, so that the memory of the replies stays bounded; the caller submits the rest again.
	// It retains no argument.
	Exec(ctx context.Context, pipeline []Transaction) []TransactionResult
	// Watch starts watching keys. It writes to the log. Errors are those of TransactionResult.Err.
	Watch(ctx context.Context, db int, keys []string) ([]WatchedKey, error)

	// Listen calls f for each event of the application that this node applies, in log order, until stop returns. f runs
	// with the state machine locked: it must not block or call the service.
	Listen(f func(KeyspaceEvent)) (stop func())
	// Report counts a failure that the protocol layer detected in the application's incident statistics. detail must not
	// contain secrets and is truncated to MaxIncidentDetailBytes. Exec reports its own incidents. Report does not block.
	Report(kind IncidentKind, detail string)
}

// Command is a Redis command: one that [keyspace.Lookup] finds, or EVAL, EVAL_RO, EVALSHA, EVALSHA_RO or SCRIPT. Exec
// validates the number of arguments.
type Command struct {
	DB   int      // below keyspace.Databases, or keyspace.SystemDatabase
	Name string   // lower case
	Args []string // without the name
}

// Transaction is a single command, or the commands between MULTI and EXEC.
type Transaction struct {
	Commands []Command
	Watches  []WatchedKey
	// Imported marks a transaction of a data import. Its data counts as older than every logout, so it cannot restore a
	// logged-out user's session.
	Imported bool
}

// WatchedKey is the state of a key at the time of WATCH. After WatchTimeout it may count as modified.
type WatchedKey struct {
	DB      int
	Key     string // opaque
	Version uint64
	Existed bool
}

// WatchTimeout is how long the cluster tracks a watched key.
const WatchTimeout = 10 * time.Minute

// TransactionResult is the outcome of a Transaction.
type TransactionResult struct {
	Replies []keyspace.Reply // one for each command, unless Aborted or Err is set; never of KindKey
	Aborted bool             // a watched key was modified, and nothing was done
	// Err is the error of the whole transaction: a keyspace.Error (OOM, TOOLARGE, NOPERM, SCRIPTLIMIT) or an *Error. The
	// transaction had no effect unless the code is CodeOutcomeUnknown. CodeUnauthenticated means that the key is no longer
	// valid for the application.
	Err error
}

// KeyspaceEvent is what subscribers and blocked clients wait for.
type KeyspaceEvent struct {
	Kind             KeyspaceEventKind
	Channel, Message string // of KeyspaceMessage
	DB               int    // of KeyspaceReady
	Key              string // of KeyspaceReady
	// for KeyspaceReady: the event is about a session key, whose name is unknown because only its hash is stored
	AnyKey bool
}

// KeyspaceEventKind is the kind of a KeyspaceEvent.
type KeyspaceEventKind uint8

// The kinds of keyspace events.
const (
	KeyspaceMessage KeyspaceEventKind = iota // a PUBLISH, or a notification that keyspace.NotifySetting enables
	KeyspaceReady                            // a list or sorted set was written
	KeyspaceGap                              // the node installed a snapshot or a backup, so it may have missed events
)

// Eviction selects the keys that an application loses when it reaches its memory quota.
type Eviction string

// The eviction policies. None of them evicts a session that has a user, or whose value could not be parsed.
const (
	EvictAnonymous Eviction = "anonymous" // anonymous sessions, oldest first; the default
	// evicts anonymous sessions first, then plain keys with a TTL, nearest expiry first
	EvictVolatileTTL Eviction = "volatile-ttl"
	EvictNothing     Eviction = "noeviction"
)

// ApplicationUsage is what an application stores. The counts include expired keys that await removal.
type ApplicationUsage struct {
	UserSessions       int // with a recognised user
	UnreadableSessions int // sessions whose latest value could not be parsed, with or without a user
	PlainKeys          int
	MemoryBytes        int64 // accounted bytes of sessions, plain keys, scripts and subscriptions
	QuotaBytes         int64 // the effective memory quota; 0 = none, because the cluster's memory budget is not known yet
	Databases          [keyspace.Databases]DatabaseUsage
	Incidents          []AppFailureCount // at most MaxIncidents, sorted by kind and detail
}

// DatabaseUsage counts the keys of a database, both sessions and plain keys.
type DatabaseUsage struct{ Keys, Expiring int }

// AppFailureCount counts the occurrences of one failure of an application in the whole cluster. Client libraries often
// hide such failures. Nodes replicate their counts within about a second.
type AppFailureCount struct {
	Kind   IncidentKind
	Detail string // a command's name, a session prefix or a key class; never a key or value
	Count  int64
	LastAt time.Time
}

// IncidentKind is the kind of an Incident.
type IncidentKind string

// The kinds of incidents.
const (
	IncidentUnsupported IncidentKind = "unsupported_command"
	IncidentTooLarge    IncidentKind = "too_large"
	IncidentStaleWrite  IncidentKind = "stale_write" // suppressed by a tombstone
	IncidentOutOfMemory IncidentKind = "out_of_memory"
	IncidentEvicted     IncidentKind = "evicted"
	IncidentScriptLimit IncidentKind = "script_limit"
	// a KEYS or SCAN pattern depended on the part of session keys that is stored only as a hash
	IncidentHiddenPattern IncidentKind = "hidden_pattern"

	IncidentLoginAfterRevoke IncidentKind = "login_after_revoke" // see EventLoginAfterRevoke
)

// AppFailureKinds returns all kinds of incidents.
func AppFailureKinds() []IncidentKind {
	return []IncidentKind{
		IncidentUnsupported, IncidentTooLarge, IncidentStaleWrite, IncidentOutOfMemory, IncidentEvicted,
		IncidentScriptLimit, IncidentHiddenPattern, IncidentLoginAfterRevoke,
	}
}

// Limits on the failure counters (incidents) of an application. Once the limit is reached, incidents with a new detail
// are counted under OtherIncidents.
const (
	MaxIncidents           = 64
	MaxIncidentDetailBytes = 64
	OtherIncidents         = "other"
)

// SanitizeAppFailureDetail truncates a detail and replaces all but printable ASCII, since it reaches terminals.
func SanitizeAppFailureDetail(detail string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, detail[:min(len(detail), MaxIncidentDetailBytes)])
}
