// Package memory is a storelog.Store in memory, for tests.
package memory

import (
	"bytes"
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
	records State
}

// State is what a Store holds, by name.
type State map[string]storelog.Record

var _ storelog.Store = (*Store)(nil)

// New makes an empty Store with that clock; nil = time.Now.
func New(now func() time.Time) *Store {
	if now == nil {
		now = time.Now
	}
	return &Store{now: now, records: State{}}
}

// Save returns what the store holds. Restore takes the store back to that, as a failover does to a replica that lacks
// the newest writes.
func (s *Store) Save() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.records)
}

// Restore is the opposite of Save. State{} is an empty store.
func (s *Store) Restore(to State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = maps.Clone(to)
}

// Get implements storelog.Store.
func (s *Store) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]storelog.Record, len(names))
	for i, name := range names {
		all[i] = storelog.Record{Name: name, Version: s.records[name].Version, Value: bytes.Clone(s.records[name].Value)}
	}
	return all, s.now(), ended(ctx)
}

// ended refuses what nobody waits for any more.
func ended(ctx context.Context) error {
	if ctx.Err() != nil {
		return &session.Error{Code: session.CodeUnavailable, Message: "the request has ended", Err: ctx.Err()}
	}
	return nil
}

// Put implements storelog.Store.
func (s *Store) Put(ctx context.Context, name string, value []byte, was string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ended(ctx); err != nil {
		return "", err
	}
	if s.records[name].Version != was {
		return "", storelog.ErrChanged
	}
	s.last++
	version := strconv.FormatUint(s.last, 10)
	s.records[name] = storelog.Record{Name: name, Version: version, Value: bytes.Clone(value)}
	return version, nil
}

// Delete implements storelog.Store.
func (s *Store) Delete(ctx context.Context, name, was string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ended(ctx); err != nil {
		return err
	}
	if r, found := s.records[name]; !found || r.Version != was {
		return storelog.ErrChanged
	}
	delete(s.records, name)
	return nil
}

// Scan implements storelog.Store, in the order of the names.
func (s *Store) Scan(ctx context.Context, after string, limit int) (page []storelog.Record, next string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.records)) {
		switch {
		case name <= after:
		case len(page) == limit:
			return page, page[limit-1].Name, ended(ctx)
		default:
			r := s.records[name]
			r.Value = bytes.Clone(r.Value)
			page = append(page, r)
		}
	}
	return page, "", ended(ctx)
}

// Ready implements storelog.Store.
func (s *Store) Ready() error { return nil }
