package session

import (
	"context"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/keyspace"
)

// Keyspace is one client connection's access to the keys of an application. Exec and Watch belong to one goroutine at a
// time; the other methods are safe for concurrent use. It holds no resources and needs no closing.
type Keyspace interface {
	// Application returns the settings and usage that this node knows, without a read index.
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
	// Report counts an incident that the protocol layer detected. detail must be no secret and is truncated to
	// MaxIncidentDetailBytes. Exec reports its own incidents. Report does not block.
	Report(kind IncidentKind, detail string)
}

// Command is a Redis command: one for which [keyspace.Lookup] has a row, or EVAL, EVAL_RO, EVALSHA, EVALSHA_RO or
// SCRIPT. Exec validates the number of arguments.
type Command struct {
	DB   int      // below keyspace.Databases, or keyspace.SystemDatabase
	Name string   // lower case
	Args []string // without the name
}

// Transaction is a single command, or the commands between MULTI and EXEC.
type Transaction struct {
	Commands []Command
	Watches  []WatchedKey
	// Imported marks data that is older than every tombstone. A write of a logged-out user's session fails to store it.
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
	// Err rejects the whole transaction. It is a keyspace.Error (OOM, TOOLARGE, NOPERM, SCRIPTLIMIT) or an *Error. Nothing
	// was done unless its code is CodeOutcomeUnknown. CodeUnauthenticated: the key no longer opens the application.
	Err error
}

// KeyspaceEvent is what subscribers and blocked clients wait for.
type KeyspaceEvent struct {
	Kind             KeyspaceEventKind
	Channel, Message string // of KeyspaceMessage
	DB               int    // of KeyspaceReady
	Key              string // of KeyspaceReady
	AnyKey           bool   // of KeyspaceReady: the key is a session key, whose name is unknown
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

// The eviction policies. None of them evicts the session of a recognised user, or an unreadable one.
const (
	EvictAnonymous   Eviction = "anonymous"    // anonymous sessions, oldest first; the default
	EvictVolatileTTL Eviction = "volatile-ttl" // those, then plain keys with a TTL, nearest expiry first
	EvictNothing     Eviction = "noeviction"
)

// ApplicationUsage is what an application stores. The counts include expired keys that await removal.
type ApplicationUsage struct {
	UserSessions       int // with a recognised user
	UnreadableSessions int // whose last value could not be parsed, with or without a user
	PlainKeys          int
	MemoryBytes        int64 // accounted bytes of sessions, plain keys, scripts and subscriptions
	QuotaBytes         int64 // the limit in force; 0 = the cluster has no budget yet
	Databases          [keyspace.Databases]DatabaseUsage
	Incidents          []IncidentCount // at most MaxIncidents, sorted by kind and detail
}

// DatabaseUsage counts the keys of both classes in a database.
type DatabaseUsage struct{ Keys, Expiring int }

// IncidentCount counts the occurrences of one failure of an application in the whole cluster. Client libraries often
// hide such failures. Nodes replicate their counts within about a second.
type IncidentCount struct {
	Kind   IncidentKind
	Detail string // a command's name, a session prefix or a key class; never a key or value
	Count  int64
	LastAt time.Time
}

// IncidentKind is the kind of an Incident.
type IncidentKind string

// The kinds of incidents.
const (
	IncidentUnsupported   IncidentKind = "unsupported_command"
	IncidentTooLarge      IncidentKind = "too_large"
	IncidentStaleWrite    IncidentKind = "stale_write" // suppressed by a tombstone
	IncidentOutOfMemory   IncidentKind = "out_of_memory"
	IncidentEvicted       IncidentKind = "evicted"
	IncidentScriptLimit   IncidentKind = "script_limit"
	IncidentHiddenPattern IncidentKind = "hidden_pattern" // KEYS or SCAN matched against the hashed part of session keys

	IncidentLoginAfterRevoke IncidentKind = "login_after_revoke" // see EventLoginAfterRevoke
)

// IncidentKinds returns all kinds of incidents.
func IncidentKinds() []IncidentKind {
	return []IncidentKind{
		IncidentUnsupported, IncidentTooLarge, IncidentStaleWrite, IncidentOutOfMemory, IncidentEvicted,
		IncidentScriptLimit, IncidentHiddenPattern, IncidentLoginAfterRevoke,
	}
}

// Bounds of an application's incidents. Further details of a kind are counted as OtherIncidents.
const (
	MaxIncidents           = 64
	MaxIncidentDetailBytes = 64
	OtherIncidents         = "other"
)

// SanitizeIncidentDetail truncates a detail and replaces all but printable ASCII, since it reaches terminals.
func SanitizeIncidentDetail(detail string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, detail[:min(len(detail), MaxIncidentDetailBytes)])
}
