package contract

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The public constant must equal the keyspace's.
var _ [keyspace.Databases]struct{} = [session.Databases]struct{}{}

// Keyspace is one client connection's access to the keys of an application. Exec and Watch belong to one goroutine at a
// time; the other methods are safe for concurrent use. It holds no resources and needs no closing.
type Keyspace interface {
	// Application returns the application's settings and usage from this node's local state, which may be stale.
	Application() session.Application
	// Authorized reports whether the key is still valid for the application, as far as this node knows.
	Authorized() bool
	// Restoring reports whether a restore or migration into the cluster is in progress. A key that is not valid then
	// can be valid afterwards.
	Restoring() bool
	// Clone returns an independent Keyspace with the same key.
	Clone() Keyspace

	// Exec runs a pipeline of transactions in order, each atomically and linearizably. It returns the results of a
	// prefix of them, at least one, so that the memory of the replies stays bounded; the caller submits the rest again.
	// It retains no argument.
	Exec(ctx context.Context, pipeline []Transaction) []TransactionResult
	// Watch starts watching keys. It writes to the log. Errors are those of TransactionResult.Err.
	Watch(ctx context.Context, db int, keys []string) ([]WatchedKey, error)
	// AcquireProcessor waits until the application's share of the processors has room for building a large reply. The
	// caller must call release, and before that neither Exec nor Watch. Error: CodeOverloaded.
	AcquireProcessor(ctx context.Context) (release func(), err error)

	// Listen calls f for each event of the application that this node applies, in log order, until stop returns. f runs
	// with the state machine locked: it must not block or call the service.
	Listen(f func(KeyspaceEvent)) (stop func())
	// Report counts a failure that the protocol layer detected in the application's incident statistics. detail must not
	// contain secrets and is truncated to MaxIncidentDetailBytes. Exec reports its own incidents. Report does not block.
	Report(kind session.IncidentKind, detail string)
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
	Key     string
	Version uint64
	Existed bool
}

// WatchTimeout is how long the cluster tracks a watched key.
const WatchTimeout = 10 * time.Minute

// TransactionResult is the outcome of a Transaction.
type TransactionResult struct {
	Replies []keyspace.Reply // one for each command, unless Aborted or Err is set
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
}

// KeyspaceEventKind is the kind of a KeyspaceEvent.
type KeyspaceEventKind uint8

// The kinds of keyspace events.
const (
	KeyspaceMessage KeyspaceEventKind = iota // a PUBLISH, or a notification that keyspace.NotifySetting enables
	KeyspaceReady                            // a list or sorted set was written
	KeyspaceGap                              // the node installed a snapshot or a backup, so it may have missed events
)
