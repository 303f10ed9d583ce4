package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// The names that nodes need to run the Redis commands of applications. Package appdb documents them.
const (
	OpWatch            = appdb.OpWatch
	OpDeleteSessions   = appdb.OpDeleteSessions
	OpCacheScript      = appdb.OpCacheScript
	OpLoadScript       = appdb.OpLoadScript
	ScriptDatabase     = appdb.ScriptDatabase
	MetadataDatabase   = appdb.MetadataDatabase
	UsersRecognisedKey = appdb.UsersRecognisedKey
	MaxWork            = appdb.MaxWork
	MaxPipelineWork    = appdb.MaxPipelineWork
	MaxBatchTouches    = appdb.MaxBatchTouches

	ErrFlushTooLarge        = appdb.ErrFlushTooLarge
	ErrOldGeneration        = appdb.ErrOldGeneration
	ErrReclaiming           = appdb.ErrReclaiming
	ErrTooMuchWork          = appdb.ErrTooMuchWork
	ErrOutOfMemory          = appdb.ErrOutOfMemory
	ErrPlainKeysOutOfMemory = appdb.ErrPlainKeysOutOfMemory
)

// ErrOldValuesTooLarge is the cause of the CodeOverloaded of a read or script whose keys were replaced while it ran.
var ErrOldValuesTooLarge = appdb.ErrOldValuesTooLarge

type (
	// TxOutcome is the result of a transaction.
	TxOutcome = appdb.Outcome
	// DryRunResult is the result of a transaction that was run without changing the state.
	DryRunResult = appdb.DryRunResult
	// SessionTouch is a use of a session key that changes nothing but its deadline and the timestamps in its value.
	SessionTouch = appdb.Touch
	// KeyInfo is a stored key.
	KeyInfo = appdb.KeyInfo
	// KeyspaceListener receives the events of an application on the applying goroutine, with the state locked.
	KeyspaceListener = appdb.Listener
)

// TimeOperation returns the operation that replaces TIME in a script, and replies with the given Unix microseconds.
func TimeOperation(micros int64) *fsmpb.Operation { return appdb.TimeOperation(micros) }

// CacheScriptOperation returns the operation that stores the script of an EVAL under its SHA-1, until it is evicted.
func CacheScriptOperation(sha, source string) *fsmpb.Operation {
	return appdb.CacheScriptOperation(sha, source)
}

// LoadScriptOperation returns the operation that stores the script of a SCRIPT LOAD under its SHA-1.
func LoadScriptOperation(sha, source string) *fsmpb.Operation {
	return appdb.LoadScriptOperation(sha, source)
}

// MayWrite reports whether a transaction has an operation that can change the state.
func MayWrite(tx *fsmpb.Transaction) bool { return appdb.MayWrite(tx) }

// TxOutcomeFromProto converts an outcome from the log.
func TxOutcomeFromProto(o *fsmpb.Outcome) TxOutcome { return appdb.OutcomeFromProto(o) }

// ErrValueTooLarge is the reply for a string, element or session of more than maxBytes.
func ErrValueTooLarge(maxBytes int) keyspace.Error { return appdb.ErrValueTooLarge(maxBytes) }

// EncodeStoredValue prepares a transaction that overwrites a session key, so that no replica encodes its value. It
// leaves other transactions as they are. args are those of the first operation.
func EncodeStoredValue(tx *fsmpb.Transaction, args []string) { appdb.EncodeStoredValue(tx, args) }

// OverwriteWork returns the work of a transaction that only overwrites a key with a string, without a dry run. It
// returns false for any other transaction.
func OverwriteWork(tx *fsmpb.Transaction) (keyspace.Work, bool) { return appdb.OverwriteWork(tx) }

// SessionKeyBytes returns what a session key counts against its application's quota, if its user's id is a UUID.
func SessionKeyBytes(name string, v keyspace.Value) int64 { return appdb.SessionKeyBytes(name, v) }

// MaxWorkOf returns the most work that apply does for a transaction.
func MaxWorkOf(tx *fsmpb.Transaction) keyspace.Work { return appdb.MaxWorkOf(tx) }
