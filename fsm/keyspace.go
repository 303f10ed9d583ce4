package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The names that nodes need to run the Redis commands of applications. Package appdb documents them.
const (
	OpWatch            = appdb.OpWatch
	OpDeleteSessions   = appdb.OpDeleteSessions
	ScriptDatabase     = appdb.ScriptDatabase
	MetadataDatabase   = appdb.MetadataDatabase
	UsersRecognisedKey = appdb.UsersRecognisedKey
	MaxWork            = appdb.MaxWork
	MaxPipelineWork    = appdb.MaxPipelineWork
	MaxBatchTouches    = appdb.MaxBatchTouches

	ErrFlushTooLarge = appdb.ErrFlushTooLarge
	ErrOldGeneration = appdb.ErrOldGeneration
	ErrTooMuchWork   = appdb.ErrTooMuchWork
	ErrOutOfMemory   = appdb.ErrOutOfMemory
)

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

// HashKeyName hashes the name of a Redis key with its application's salt.
func HashKeyName(salt *[appdb.SaltBytes]byte, name string) session.KeyHash {
	return appdb.HashKeyName(salt, name)
}

// EncodePlainKey encodes a plain key for an Operation.
func EncodePlainKey(name string) string { return appdb.EncodePlainKey(name) }

// EncodeSessionKey encodes a session key for an Operation. prefix is the part of its name that is no secret.
func EncodeSessionKey(hash session.KeyHash, prefix string) string {
	return appdb.EncodeSessionKey(hash, prefix)
}

// ParseKey is the inverse of EncodePlainKey and EncodeSessionKey. For a session key, name is its prefix.
func ParseKey(key string) (name string, hash session.KeyHash, isSession bool) {
	return appdb.ParseKey(key)
}

// KeyFingerprint abbreviates the hash of a session key for fsmpb.LoadedSession.
func KeyFingerprint(hash session.KeyHash) uint64 { return appdb.KeyFingerprint(hash) }

// TimeOperation returns the operation that replaces TIME in a script, and replies with the given Unix microseconds.
func TimeOperation(micros int64) *fsmpb.Operation { return appdb.TimeOperation(micros) }

// MayWrite reports whether a transaction has an operation that can change the state.
func MayWrite(tx *fsmpb.Transaction) bool { return appdb.MayWrite(tx) }

// TxOutcomeFromProto converts an outcome from the log.
func TxOutcomeFromProto(o *fsmpb.Outcome) TxOutcome { return appdb.OutcomeFromProto(o) }

// ErrValueTooLarge is the reply for a string, element or session of more than maxBytes.
func ErrValueTooLarge(maxBytes int) keyspace.Error { return appdb.ErrValueTooLarge(maxBytes) }
