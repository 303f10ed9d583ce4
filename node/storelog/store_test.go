package storelog_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

// faultyStore is a shared in-memory store that can lose its responses.
type faultyStore struct {
	*memory.Store
	// fault, if set, is called before and after each write. Its error is returned to the caller; before the write, it also
	// prevents the write.
	fault atomic.Pointer[func(name string, done bool) error]
	ahead atomic.Int64 // offset of the store's clock, as a time.Duration
	// beforeGet, if set, is called with the first name of each read.
	beforeGet atomic.Pointer[func(ctx context.Context, name string)]
}

func newMemory() *faultyStore {
	f := &faultyStore{}
	f.Store = memory.New(func() time.Time { return time.Now().Add(time.Duration(f.ahead.Load())) })
	return f
}

func (f *faultyStore) setFault(fault func(name string, done bool) error) {
	if fault == nil {
		f.fault.Store(nil)
		return
	}
	f.fault.Store(&fault)
}

func (f *faultyStore) inject(name string, done bool) error {
	if fault := f.fault.Load(); fault != nil {
		return (*fault)(name, done)
	}
	return nil
}

func (f *faultyStore) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	if before := f.beforeGet.Load(); before != nil {
		(*before)(ctx, names[0])
	}
	return f.Store.Get(ctx, names...)
}

func (f *faultyStore) Put(
	ctx context.Context, name string, value []byte, expectedVersion string, options ...storelog.WriteOption,
) (string, error) {
	if err := f.inject(name, false); err != nil {
		return "", err
	}
	version, err := f.Store.Put(ctx, name, value, expectedVersion, options...)
	if err == nil {
		err = f.inject(name, true)
	}
	return version, err
}

func (f *faultyStore) count(prefix string) (n int) {
	for name := range f.Snapshot() {
		if strings.HasPrefix(name, prefix) {
			n++
		}
	}
	return n
}

// lose deletes the records whose name has the prefix and whose value contains text, as an eviction would.
func (f *faultyStore) lose(t *testing.T, prefix, text string) {
	t.Helper()
	lost := 0
	for name, r := range f.Snapshot() {
		if strings.HasPrefix(name, prefix) && strings.Contains(string(r.Value), text) &&
			f.Delete(t.Context(), name, r.Version) == nil {
			lost++
		}
	}
	if lost == 0 {
		t.Errorf("no record %s contains %q", prefix, text)
	}
}
