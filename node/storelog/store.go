package storelog

import (
	"context"
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

// MaxValueBytes is the largest value that a Store must hold.
const MaxValueBytes = maxPlaintextBytes + encryption.Overhead

const maxPlaintextBytes = 256 << 10

// ErrChanged says that a conditional write was not done: the record has another version than the one that was given.
var ErrChanged = errors.New("the record has changed meanwhile")

// Store keeps records for all servers that share it. Its methods are safe for concurrent use.
//
// Every operation is linearizable for its record. Where a failover of the store can lose writes, it loses the newest
// ones of all records: a write never survives one that was acknowledged before it began.
//
// Errors besides ErrChanged: a *session.Error with CodeUnavailable or CodeOverloaded when certainly nothing was done.
// After any other error a write may have been done, or may be done later, as long as its condition holds.
type Store interface {
	// Get reads records. It also returns the store's clock at some moment of the call, or this machine's if the store
	// has none.
	Get(ctx context.Context, names ...string) (records []Record, now time.Time, err error)
	// Put writes the record if was is its present version; "" = if there is none. It returns the new version, which
	// the record never had before.
	Put(ctx context.Context, name string, value []byte, was string) (version string, err error)
	// Delete deletes the record if was is its present version.
	Delete(ctx context.Context, name, was string) error
	// Scan reads a page of at most limit records, after the place that an earlier page named; "" = from the start.
	// next is "" at the end.
	Scan(ctx context.Context, after string, limit int) (page []Record, next string, err error)
	// Ready says, without blocking, why the store cannot serve now; nil = it can, as far as is known.
	Ready() error
}

// Record is one record as it was read.
type Record struct {
	Name    string
	Version string // "" = there is no such record
	Value   []byte
}
