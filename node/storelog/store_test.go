package storelog_test

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

// faultyStore is a shared in-memory store that can lose its responses.
type faultyStore struct {
	*memory.Store
	// fault, if set, is called before and after each write. Its error is returned to the caller; before the write, it also
	// prevents the write.
	fault atomic.Pointer[func(name string, done bool) error]
	ahead atomic.Int64 // offset of the store's clock, as a time.Duration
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

func (f *faultyStore) Put(ctx context.Context, name string, value []byte, expectedVersion string) (string, error) {
	if err := f.inject(name, false); err != nil {
		return "", err
	}
	version, err := f.Store.Put(ctx, name, value, expectedVersion)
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
