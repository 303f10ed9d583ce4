package batching_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

func acceptAll(*fsmpb.Command) error { return nil }

// A timed-out caller returns promptly.
func TestOutbox_CallerTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// BatchesInFlight is 0, so no command leaves.
		limits := batching.Limits{QueueCommands: 10, QueueBytes: 1 << 20, BatchCommands: 10, BatchBytes: 1 << 20}
		o := batching.New(limits, acceptAll, func(*batching.Batch) {})
		for _, limit := range []time.Duration{0, 60 * time.Millisecond, time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			began := time.Now()
			_, _, err := o.Submit(ctx, &fsmpb.Command{})
			cancel()
			if took := time.Since(began); session.CodeOf(err) != session.CodeNoQuorum || took != limit {
				t.Errorf("with %v: got %v after %v", limit, err, took)
			}
		}
	})
}

// Commands are sent at once, each in its own batch, until the limit. The rest share the next batch.
func TestOutbox_BatchesOnlyAtLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sizes, commit := make(chan int, 10), make(chan struct{})
		o := batching.New(batching.Limits{
			QueueCommands: 10, QueueBytes: 1 << 20, BatchCommands: 10, BatchBytes: 1 << 20, BatchesInFlight: 3,
		}, acceptAll, func(b *batching.Batch) {
			commands := b.MarkSent()
			sizes <- len(commands)
			<-commit
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		})
		for range 10 {
			go func() { _, _, _ = o.Submit(t.Context(), &fsmpb.Command{}) }()
			synctest.Wait()
		}
		if len(sizes) != 3 {
			t.Errorf("%d batches are in flight, want 3", len(sizes))
		}
		close(commit)
		if got, want := []int{<-sizes, <-sizes, <-sizes, <-sizes}, []int{1, 1, 1, 7}; !slices.Equal(got, want) {
			t.Errorf("got batches of %v commands, want %v", got, want)
		}
	})
}

func TestOutbox_RejectsInvalidCommand(t *testing.T) {
	t.Parallel()
	invalid := session.Invalid("", "the command is invalid")
	limits := batching.Limits{
		QueueCommands: 10, QueueBytes: 1 << 20, BatchCommands: 10, BatchBytes: 1 << 20, BatchesInFlight: 1,
	}
	o := batching.New(limits, func(*fsmpb.Command) error { return invalid }, func(b *batching.Batch) {
		t.Error("the command was delivered")
		commands := b.MarkSent()
		commands.Complete(1, make([]*fsmpb.Result, len(commands)))
	})
	if _, _, err := o.Submit(t.Context(), &fsmpb.Command{}); !errors.Is(err, invalid) {
		t.Errorf("got %v, want %v", err, invalid)
	}
}
