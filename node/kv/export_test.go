package kv

import (
	"context"
	"log/slog"
	"strconv"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/core"
)

// HoldDecodeSlot takes a slot for large values, as a connection of k's application does while it decodes one.
func HoldDecodeSlot(t *testing.T, k contract.Keyspace) (release func()) {
	t.Helper()
	c := k.(*connKeyspace)
	release, err := c.service.decodeSlots.Acquire(t.Context(), c.name)
	if err != nil {
		t.Fatal(err)
	}
	return release
}

// HoldQuickSlots takes all slots for cheap commands that k's application can get.
func HoldQuickSlots(t *testing.T, k contract.Keyspace) {
	c := k.(*connKeyspace)
	done, cancel := context.WithCancel(t.Context())
	cancel()
	for {
		release, err := c.service.quickSlots.commands.Acquire(done, c.name)
		if err != nil {
			return
		}
		t.Cleanup(release)
	}
}

// HoldProcessors takes the processors of k's application for long computations, except for the given number.
func HoldProcessors(t *testing.T, k contract.Keyspace, except int) {
	done, cancel := context.WithCancel(t.Context())
	cancel()
	var held []func()
	for release, err := k.AcquireProcessor(done); err == nil; release, err = k.AcquireProcessor(done) {
		t.Cleanup(release)
		held = append(held, release)
	}
	for _, release := range held[:except] {
		release()
	}
}

// HoldExpensiveSlots takes all slots for expensive reads of k's node.
func HoldExpensiveSlots(t *testing.T, k contract.Keyspace) {
	done, cancel := context.WithCancel(t.Context())
	cancel()
	for flow := 0; ; flow++ {
		release, err := k.(*connKeyspace).service.expensiveSlots.commands.Acquire(done, strconv.Itoa(flow))
		if err != nil {
			return
		}
		t.Cleanup(release)
	}
}

// overloadedLog admits no write, but performs those that are submitted nevertheless.
type overloadedLog struct{ core.Log }

func (overloadedLog) Admit(context.Context, batching.Flow) error {
	return fairqueue.ErrOverloaded("writes")
}

// RejectAtAdmission makes the early admission of k's node reject every write.
func RejectAtAdmission(k contract.Keyspace) {
	s := k.(*connKeyspace).service
	s.log = overloadedLog{s.log}
}

// laggingLog fails every wait for an entry, as if the request had timed out.
type laggingLog struct{ core.Log }

func (laggingLog) WaitApplied(context.Context, uint64) error { return context.DeadlineExceeded }

// FailWaitsForReservations makes a write at k's node fail instead of waiting for the turn of its ticket.
func FailWaitsForReservations(k contract.Keyspace) {
	s := k.(*connKeyspace).service
	s.log = laggingLog{s.log}
}

// pollingLog waits for entries that are not applied yet, which nodetest's log does not.
type pollingLog struct{ core.Log }

func (l pollingLog) WaitApplied(ctx context.Context, index uint64) error {
	for l.AppliedIndex() < index {
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// BlockInWaitsForReservations lets simulated time pass while a write at k's node waits for the turn of its ticket.
func BlockInWaitsForReservations(k contract.Keyspace) {
	s := k.(*connKeyspace).service
	s.log = pollingLog{s.log}
}

// MarkContended makes a key of k's application contended for good.
func MarkContended(k contract.Keyspace, name string) {
	c := k.(*connKeyspace)
	contended := c.service.contendedKeys
	contended.add(scriptQueueName{c.hash, contended.appendKey(nil, name)[0]}, nil)
}

// HoldScriptSlots takes all slots in which k's application runs scripts. releaseOne frees one of them.
func HoldScriptSlots(t *testing.T, k contract.Keyspace) (releaseOne func()) {
	c := k.(*connKeyspace)
	done, cancel := context.WithCancel(t.Context())
	cancel()
	for {
		release, err := c.service.scriptQueues.slots.Acquire(done, c.name)
		if err != nil {
			return releaseOne
		}
		t.Cleanup(release)
		releaseOne = release
	}
}

// NewConnection returns the keyspace of another connection of k's application.
func NewConnection(k contract.Keyspace) contract.Keyspace {
	return &connKeyspace{authenticatedApp: k.(*connKeyspace).authenticatedApp}
}

// ExhaustReplyBudget reserves an application's whole share at k's node.
func ExhaustReplyBudget(k contract.Keyspace, application string) {
	for ok := true; ok; {
		_, ok = k.(*connKeyspace).service.replyBudget.tryReserve(application, 1<<20)
	}
}

// HoldOwnerSlots takes all slots in which k's application parses the values that apply has built.
func HoldOwnerSlots(t *testing.T, k contract.Keyspace) (release func()) {
	c := k.(*connKeyspace)
	done, cancel := context.WithCancel(t.Context())
	cancel()
	held, release := context.WithCancel(context.Background())
	for {
		releaseSlot, err := c.service.ownerSlots.Acquire(done, c.name)
		if err != nil {
			return release
		}
		context.AfterFunc(held, releaseSlot)
	}
}

// ShrinkOwnerBacklog sets the size and the logger of the empty backlog of k's node.
func ShrinkOwnerBacklog(k contract.Keyspace, bytes int, logger *slog.Logger) {
	backlog := k.(*connKeyspace).service.ownerBacklog
	backlog.free = bytes
	backlog.logger = logger
}

// InspectStoredKey decodes a key of database 0 as a reclassification does.
func InspectStoredKey(k contract.Keyspace, name string) error {
	app := k.(*connKeyspace)
	s := app.service
	c, err := s.classifierOf(s.fsm.AppSettings(app.name))
	if err != nil {
		return err
	}
	_, _, err = s.inspectStoredKey(context.Background(), c, s.fsm.KeyInfo(app.name, 0, name))
	return err
}

// StartReclassification starts a pass over the keys of k's application. done is nil if none has started.
func StartReclassification(t *testing.T, k contract.Keyspace) (done <-chan struct{}) {
	app := k.(*connKeyspace)
	settings := app.service.fsm.AppSettings(app.name)
	compiled, err := CompileProfile(settings.Application)
	if err != nil {
		t.Fatal(err)
	}
	return app.service.startKeyReclassification(&sessionKeyClassifier{SessionKeyClassifier: compiled, settings: settings})
}

// CloseService closes the Service of k's node.
func CloseService(k contract.Keyspace) { k.(*connKeyspace).service.Close() }

// ClassifierOfCurrentSettings returns a function that gets the classifier for the settings that k's application has
// now, as a request does that has read them and is then delayed.
func ClassifierOfCurrentSettings(t *testing.T, k contract.Keyspace) func() any {
	app := k.(*connKeyspace)
	settings := app.service.fsm.AppSettings(app.name)
	return func() any {
		c, err := app.service.classifierOf(settings)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
}

// Decode decodes a value as a request of k does.
func Decode(k contract.Keyspace, read func(profile.RedisKeyContent)) error {
	app := k.(*connKeyspace)
	decoder := app.service.newValueDecoder(context.Background(), app.name)
	return decoder.decode(profile.RedisKeyContent{}, read)
}

// EncodeWatch runs only the first step of WATCH.
func EncodeWatch(ctx context.Context, k contract.Keyspace, keys []string) error {
	app := k.(*connKeyspace)
	ctx, cancel := app.service.core.WithTimeout(ctx)
	defer cancel()
	_, err := app.encodeWatch(ctx, 0, keys)
	return err
}

// SharedSlots returns the pools of k's node whose slots an application can hold for long, by name.
func SharedSlots(k contract.Keyspace) map[string]*fairqueue.Semaphore {
	s := k.(*connKeyspace).service
	return map[string]*fairqueue.Semaphore{
		"scripts": s.scriptQueues.slots, "expensive commands": s.expensiveSlots.commands,
		"expensive logouts": s.expensiveSlots.logouts, "decoding": s.decodeSlots,
	}
}
