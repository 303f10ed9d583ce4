// Package memory is an in-memory storelog.Store for tests.
package memory

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/session"
)

// Store is a storelog.Store that any number of servers in this process may share.
type Store struct {
	now func() time.Time

	mu      sync.Mutex
	last    uint64 // version
	limit   int64  // bytes of all values; 0 = none
	records State
}

// State is the content of a Store, by record name.
type State map[string]storelog.Record

var _ storelog.Store = (*Store)(nil)

// New returns an empty Store with the given clock; nil = time.Now.
func New(now func() time.Time) *Store {
	if now == nil {
		now = time.Now
	}
	return &Store{now: now, records: State{}}
}

// Snapshot returns the store's content. Passing it to Restore later simulates a failover to a replica that lacks the
// newest writes.
func (s *Store) Snapshot() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.records)
}

// Restore replaces the store's content. State{} empties it.
func (s *Store) Restore(to State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = maps.Clone(to)
}

// SetLimit makes writes fail with CodeOverloaded while the values have this many bytes or more; 0 = no limit.
func (s *Store) SetLimit(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit = bytes
}

// FreeBytes implements storelog.Store.
func (s *Store) FreeBytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.freeBytesLocked()
}

// CapacityBytes implements storelog.Store.
func (s *Store) CapacityBytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.limit, storelog.Unlimited)
}

// IsThrottled implements storelog.Store.
func (s *Store) IsThrottled() bool { return false }

func (s *Store) freeBytesLocked() int64 {
	if s.limit == 0 {
		return storelog.Unlimited
	}
	free := s.limit
	for _, r := range s.records {
		free -= int64(len(r.Value))
	}
	return max(0, free)
}

func (s *Store) lacksRequiredLocked(o storelog.WriteOptions) bool {
	return slices.ContainsFunc(o.Required, func(want storelog.Record) bool {
		have, found := s.records[want.Name]
		if !found {
			return true
		}
		return want.Version != "" && want.Version != have.Version
	})
}

// Get implements storelog.Store.
func (s *Store) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]storelog.Record, len(names))
	for i, name := range names {
		all[i] = storelog.Record{Name: name, Version: s.records[name].Version, Value: bytes.Clone(s.records[name].Value)}
	}
	return all, s.now(), contextError(ctx)
}

// contextError returns CodeUnavailable if ctx is done.
func contextError(ctx context.Context) error {
	if ctx.Err() != nil {
		return &session.Error{Code: session.CodeUnavailable, Message: "the request has ended", Err: ctx.Err()}
	}
	return nil
}

// Put implements storelog.Store.
func (s *Store) Put(
	ctx context.Context, name string, value []byte, expectedVersion string, options ...storelog.WriteOption,
) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := contextError(ctx); err != nil {
		return "", err
	}
	o := storelog.NewWriteOptions(options)
	if s.records[name].Version != expectedVersion || s.lacksRequiredLocked(o) {
		return "", storelog.ErrChanged
	}
	if !o.IgnoreMemoryLimit && s.freeBytesLocked() == 0 {
		return "", session.Errorf(session.CodeOverloaded, "the store is out of memory")
	}
	s.last++
	version := strconv.FormatUint(s.last, 10)
	s.records[name] = storelog.Record{Name: name, Version: version, Value: bytes.Clone(value)}
	return version, nil
}

// Delete implements storelog.Store.
func (s *Store) Delete(ctx context.Context, name, expectedVersion string, options ...storelog.WriteOption) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := contextError(ctx); err != nil {
		return err
	}
	if r, found := s.records[name]; !found || r.Version != expectedVersion ||
		s.lacksRequiredLocked(storelog.NewWriteOptions(options)) {
		return storelog.ErrChanged
	}
	delete(s.records, name)
	return nil
}

// Scan implements storelog.Store, in name order.
func (s *Store) Scan(ctx context.Context, after string, limit int) (page []storelog.Record, next string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.records)) {
		switch {
		case name <= after:
		case len(page) == limit:
			return page, page[limit-1].Name, contextError(ctx)
		default:
			r := s.records[name]
			r.Value = bytes.Clone(r.Value)
			page = append(page, r)
		}
	}
	return page, "", contextError(ctx)
}

// Ready implements storelog.Store.
func (s *Store) Ready() error { return nil }
