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

// ErrChanged means that a conditional write failed because the record does not have the expected version.
var ErrChanged = errors.New("the record has changed")

// Store holds records for all servers that share it. Its methods are safe for concurrent use.
//
// Every operation is linearizable per record. If a failover of the store can lose writes, it must lose a suffix of all
// writes: a write never survives while one acknowledged before it began is lost.
//
// Besides ErrChanged, a *session.Error with CodeUnavailable or CodeOverloaded means that definitely nothing was
// written. After any other error a write may have taken effect, or may do so later while its condition holds.
type Store interface {
	// Get reads records. It also returns the store's time at some point during the call, or the local time if the store
	// has no clock.
	Get(ctx context.Context, names ...string) (records []Record, now time.Time, err error)
	// Put writes the record if its current version is expected; "" = only if it does not exist. It returns the new
	// version, which the record has never had before.
	Put(ctx context.Context, name string, value []byte, expected string) (version string, err error)
	// Delete deletes the record if its current version is expected.
	Delete(ctx context.Context, name, expected string) error
	// Scan reads a page of at most limit records after the cursor of an earlier page; "" = from the start. next is "" at
	// the end.
	Scan(ctx context.Context, after string, limit int) (page []Record, next string, err error)
	// Ready returns nil if the store is believed to be available, and otherwise the reason. It does not block.
	Ready() error
}

// Record is one record as it was read.
type Record struct {
	Name    string
	Version string // "" = the record does not exist
	Value   []byte
}
