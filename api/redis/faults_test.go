package redis_test

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
)

// faults passes calls to the real service, counts them, and injects failures and replication lag.
type faults struct {
	node         *nodetest.Server
	opens, execs atomic.Int64
	commands     atomic.Int64 // passed to Exec
	before       atomic.Pointer[func(context.Context) error]
	lagging      atomic.Bool // events arrive only with the next Exec

	mu       sync.Mutex
	listener func(contract.KeyspaceEvent)
	delayed  []contract.KeyspaceEvent
}

// fail makes Exec and Watch return err, unless it is nil.
func (f *faults) fail(err error) { f.before.Store(new(func(context.Context) error { return err })) }

// hold makes Exec and Watch wait until release is closed.
func (f *faults) hold() (entered, release chan struct{}) {
	entered, release = make(chan struct{}), make(chan struct{})
	enter := sync.OnceFunc(func() { close(entered) })
	f.before.Store(new(func(ctx context.Context) error {
		enter()
		select {
		case <-release:
			return nil
		case <-ctx.Done():
			return contract.ErrNoQuorum()
		}
	}))
	return entered, release
}

// inject delivers the delayed events, and then further ones.
func (f *faults) inject(events ...contract.KeyspaceEvent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range append(f.delayed, events...) {
		f.listener(e)
	}
	f.delayed = nil
}

func (f *faults) check(ctx context.Context) error {
	if before := f.before.Load(); before != nil {
		return (*before)(ctx)
	}
	return nil
}

func (f *faults) AwaitState(ctx context.Context) error { return f.node.AwaitState(ctx) }

func (f *faults) OpenKeyspace(ctx context.Context, c contract.Call, name string) (contract.Keyspace, error) {
	f.opens.Add(1)
	k, err := f.node.OpenKeyspace(ctx, c, name)
	return faultyKeyspace{k, f}, err
}

type faultyKeyspace struct {
	contract.Keyspace
	*faults
}

func (k faultyKeyspace) Clone() contract.Keyspace {
	return faultyKeyspace{k.Keyspace.Clone(), k.faults}
}

func (k faultyKeyspace) Exec(ctx context.Context, pipeline []contract.Transaction) []contract.TransactionResult {
	k.execs.Add(1)
	for _, tx := range pipeline {
		k.commands.Add(int64(len(tx.Commands)))
	}
	if err := k.check(ctx); err != nil {
		return []contract.TransactionResult{{Err: err}}
	}
	k.inject()
	return k.Keyspace.Exec(ctx, pipeline)
}

func (k faultyKeyspace) Watch(ctx context.Context, db int, keys []string) ([]contract.WatchedKey, error) {
	if err := k.check(ctx); err != nil {
		return nil, err
	}
	return k.Keyspace.Watch(ctx, db, keys)
}

func (k faultyKeyspace) Listen(listener func(contract.KeyspaceEvent)) func() {
	k.mu.Lock()
	k.listener = listener
	k.mu.Unlock()
	return k.Keyspace.Listen(func(e contract.KeyspaceEvent) {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.lagging.Load() {
			k.delayed = append(k.delayed, e)
		} else {
			listener(e)
		}
	})
}
