package storelog

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

// MaxValueBytes is the largest value that a Store must hold.
const MaxValueBytes = maxPlaintextBytes + encryption.Overhead

const maxPlaintextBytes = 256 << 10

// ErrChanged means that a conditional write failed because the record does not have the expected version, or
// because one of WriteOptions.Required is missing or has another version.
var ErrChanged = errors.New("the record has changed")

// Unlimited is the result of Store.FreeBytes and Store.CapacityBytes for a store without a known memory limit.
const Unlimited = math.MaxInt64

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
	Put(ctx context.Context, name string, value []byte, expected string, o ...WriteOption) (version string, err error)
	// Delete deletes the record if its current version is expected.
	Delete(ctx context.Context, name, expected string, o ...WriteOption) error
	// Scan reads a page of at most limit records after the cursor of an earlier page; "" = from the start. next is "" at
	// the end.
	Scan(ctx context.Context, after string, limit int) (page []Record, next string, err error)
	// Ready returns nil if the store is believed to be available, and otherwise the reason. It does not block.
	Ready() error
	// FreeBytes returns a recent estimate of how much more the store can hold, or Unlimited. It does not block.
	FreeBytes() int64
	// CapacityBytes returns the memory limit of the store as it was last seen, or Unlimited. It does not block.
	CapacityBytes() int64
	// IsThrottled reports whether the store has just rejected a request because its throughput is limited, even if a retry
	// has succeeded. It does not block.
	IsThrottled() bool
}

// Record is one record as it was read.
type Record struct {
	Name    string
	Version string // "" = the record does not exist
	Value   []byte
}

// WriteOptions are the optional parameters of Store.Put and Store.Delete.
type WriteOptions struct {
	// Required are other records that must exist when the write takes effect, each with its Version unless that is "".
	// They detect a failover between two writes of one server, after which the second write would reach a replica that
	// lacks the first. A store that never loses an acknowledged write may ignore them.
	Required []Record
	// IgnoreMemoryLimit lets the write succeed in a full store. It is for the writes that free memory afterwards.
	IgnoreMemoryLimit bool
}

// WriteOption sets a field of WriteOptions.
type WriteOption func(*WriteOptions)

// Require adds records to WriteOptions.Required.
func Require(records ...Record) WriteOption {
	return func(o *WriteOptions) { o.Required = append(o.Required, records...) }
}

// IgnoreMemoryLimit is the WriteOption that sets WriteOptions.IgnoreMemoryLimit.
func IgnoreMemoryLimit(o *WriteOptions) { o.IgnoreMemoryLimit = true }

// NewWriteOptions applies options to the zero value.
func NewWriteOptions(options []WriteOption) (o WriteOptions) {
	for _, set := range options {
		set(&o)
	}
	return o
}
