package storelog_test

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

// faulty is a store in memory that several servers share. Tests can lose its answers.
type faulty struct {
	*memory.Store
	// fault is asked before and after each write; nil = there are none. What it returns is the answer; before a write
	// that means that nothing is done.
	fault atomic.Pointer[func(name string, done bool) error]
	ahead atomic.Int64 // of the store's clock before this machine's; a time.Duration
}

func newMemory() *faulty {
	f := &faulty{}
	f.Store = memory.New(func() time.Time { return time.Now().Add(time.Duration(f.ahead.Load())) })
	return f
}

func (f *faulty) setFault(fault func(name string, done bool) error) {
	if fault == nil {
		f.fault.Store(nil)
		return
	}
	f.fault.Store(&fault)
}

func (f *faulty) ask(name string, done bool) error {
	if fault := f.fault.Load(); fault != nil {
		return (*fault)(name, done)
	}
	return nil
}

func (f *faulty) Put(ctx context.Context, name string, value []byte, was string) (string, error) {
	if err := f.ask(name, false); err != nil {
		return "", err
	}
	version, err := f.Store.Put(ctx, name, value, was)
	if err == nil {
		err = f.ask(name, true)
	}
	return version, err
}

func (f *faulty) count(prefix string) (n int) {
	for name := range f.Save() {
		if strings.HasPrefix(name, prefix) {
			n++
		}
	}
	return n
}
