package batching_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// newOutbox returns an outbox that accepts all commands, and reads their flow from a command that write made.
func newOutbox(l batching.Limits, deliver func(*batching.Batch)) *batching.CommandOutbox {
	return batching.New(batching.Config{
		Limits: l, Validate: func(*fsmpb.Command) error { return nil }, Classify: flowOfWrite, Deliver: deliver,
	})
}

// write returns a command of about the given size for a flow such as "requests/ann", or "requests/ann@web" with a
// service's policy. A cause follows after "#".
func write(flow string, bytes int) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_Chunk{Chunk: &fsmpb.Chunk{Owner: []byte(flow), Data: make([]byte, bytes)}}}
}

func flowOfWrite(c *fsmpb.Command) batching.Flow {
	flow, cause, _ := strings.Cut(string(c.GetChunk().GetOwner()), "#")
	group, owner, _ := strings.Cut(flow, "/")
	name, policy, _ := strings.Cut(owner, "@")
	return batching.Flow{Group: group, Owner: fsm.KeyOwner{Name: name}, Subgroup: policy, Cause: cause}
}

// The commands that were admitted before the check failed could still fill a node's memory.
func TestOutbox_ChecksFlowAtEachTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		errBlocked := errors.New("blocked")
		var isBlocked atomic.Bool
		o := batching.New(batching.Config{
			Limits: defaultLimits(), Validate: func(*fsmpb.Command) error { return nil }, Classify: flowOfWrite,
			Deliver: newSlowLog().deliver,
			Check: func(f batching.Flow) error {
				if f.Group == "shop" && isBlocked.Load() {
					return errBlocked
				}
				return nil
			},
		})
		release := o.Hold("shop")
		queued := make(chan error)
		go func() {
			_, _, err := o.Submit(t.Context(), write("shop", 10))
			queued <- err
		}()
		synctest.Wait()
		isBlocked.Store(true)
		release()
		if err := <-queued; !errors.Is(err, errBlocked) {
			t.Errorf("a queued write: got %v, want %v", err, errBlocked)
		}
		if err := o.Admit(t.Context(), batching.Flow{Group: "shop"}); !errors.Is(err, errBlocked) {
			t.Errorf("Admit: got %v, want %v", err, errBlocked)
		}
		if _, _, err := o.Submit(t.Context(), write("blog", 10)); err != nil {
			t.Errorf("another flow: %v", err)
		}
	})
}

// A timed-out caller returns promptly.
func TestOutbox_CallerTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// BatchesInFlight is 0, so no command leaves.
		limits := batching.Limits{QueueCommands: 10, QueueBytes: 1 << 20, BatchCommands: 10, BatchBytes: 1 << 20}
		o := newOutbox(limits, func(*batching.Batch) {})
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

// Commands are sent at once, each in its own batch, until their group's limit. The rest share the next batch.
func TestOutbox_BatchesOnlyAtLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sizes, commit := make(chan int, 10), make(chan struct{})
		o := newOutbox(batching.Limits{
			QueueCommands: 10, QueueBytes: 1 << 20, BatchCommands: 10, BatchBytes: 1 << 20, BatchesInFlight: 6,
		}, func(b *batching.Batch) {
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

func TestOutbox_LargeRemovalsAreNotInGroupOfLogouts(t *testing.T) {
	t.Parallel()
	groups := make(chan string, 2)
	o := newOutbox(defaultLimits(), func(b *batching.Batch) {
		groups <- b.Group()
		b.MarkSent().Complete(1, make([]*fsmpb.Result, 1))
	})
	for _, work := range []time.Duration{0, time.Millisecond} {
		ctx := batching.WithExtraWork(t.Context(), work)
		if _, _, err := o.Submit(ctx, write("revocations/ann", 10)); err != nil {
			t.Fatal(err)
		}
	}
	if logout, large := <-groups, <-groups; logout != "revocations" || large == logout {
		t.Errorf("got the groups %q and %q", logout, large)
	}
}

func TestOutbox_UsersOfOneServiceShareOneTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		limits := defaultLimits()
		limits.BatchesInFlight, limits.BatchCommands = 1, 1
		o := newOutbox(limits, newSlowLog().deliver)
		for i := range 100 {
			go func() { _, _, _ = o.Submit(t.Context(), write("revocations/"+strconv.Itoa(i)+"@web", 10)) }()
		}
		synctest.Wait()
		began := time.Now()
		var logouts sync.WaitGroup
		for range 5 {
			logouts.Go(func() {
				if _, _, err := o.Submit(t.Context(), write("revocations/ann", 10)); err != nil {
					t.Error(err)
				}
			})
		}
		logouts.Wait()
		if took := time.Since(began); took > 30*time.Millisecond {
			t.Errorf("five writes of 2 ms took %v, want no wait for each of the service's users", took)
		}
		time.Sleep(time.Second)
	})
}

// A backlog gets a group of its own, so that the leader does not queue the others' batches behind it.
func TestOutbox_BacklogLeavesSharedGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		groups := make(chan string, 1)
		o := newOutbox(defaultLimits(), func(b *batching.Batch) {
			groups <- b.Group()
			time.Sleep(time.Second)
			commands := b.MarkSent()
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		})
		wantGroup := func(flow string, timeout time.Duration, want string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(batching.WithWork(t.Context(), time.Millisecond), timeout)
			t.Cleanup(cancel)
			go func() { _, _, _ = o.Submit(ctx, write(flow, 10)) }()
			if got := <-groups; got != want {
				t.Errorf("a write of %s is in the group %q, want %q", flow, got, want)
			}
		}
		for _, timeout := range []time.Duration{time.Millisecond, time.Minute, time.Minute} { // the first are withdrawn
			wantGroup("requests/ann@web", timeout, "requests")
			wantGroup("requests/bob@web", timeout, "requests")
			wantGroup("requests/eve@web", timeout, "backlogs of requests")
			wantGroup("requests/ann", timeout, "requests")
			wantGroup("revocations/ann@web", timeout, "revocations")
			time.Sleep(2 * time.Second)
		}
	})
}

func TestOutbox_HoldsApplyToBacklogUntilLastRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutbox(defaultLimits(), newSlowLog().deliver)
		releases := []func(){o.Hold("requests"), o.Hold("requests")}
		var writes sync.WaitGroup
		for range 5 {
			writes.Go(func() { _, _, _ = o.Submit(batching.WithWork(t.Context(), time.Millisecond), write("requests/ann", 1)) })
		}
		for _, release := range releases {
			synctest.Wait()
			if _, queued := o.Backlog(); queued != 5 {
				t.Errorf("%d writes are queued, want all 5", queued)
			}
			release()
		}
		writes.Wait()
	})
}

func TestOutbox_BacklogEndsWithItsQueuedCommands(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var group string
		o := newOutbox(defaultLimits(), func(b *batching.Batch) {
			group = b.Group()
			b.MarkSent().Complete(1, make([]*fsmpb.Result, 1))
		})
		release := o.Hold("requests")
		ctx, cancel := context.WithTimeout(batching.WithWork(t.Context(), 5*time.Millisecond), time.Second)
		defer cancel()
		if _, _, err := o.Submit(ctx, write("requests/ann", 10)); err == nil {
			t.Fatal("a write of a held group succeeded")
		}
		release()
		if _, _, err := o.Submit(t.Context(), write("requests/ann", 10)); err != nil || group != "requests" {
			t.Errorf("got %v in the group %q, want success in the shared group", err, group)
		}
	})
}

// The holder of a stolen key must not delay the revocation for its reuse with the user's own writes.
func TestOutbox_CauseHasTurnBesideItsOwner(t *testing.T) {
	t.Parallel()
	for _, flow := range []string{"revocations/ann", "revocations/ann@web"} {
		synctest.Test(t, func(t *testing.T) {
			limits := defaultLimits()
			limits.BatchesInFlight, limits.BatchCommands = 1, 1
			o := newOutbox(limits, newSlowLog().deliver)
			for range 100 {
				go func() { _, _, _ = o.Submit(t.Context(), write(flow, 10)) }()
			}
			synctest.Wait()
			began := time.Now()
			_, _, err := o.Submit(t.Context(), write(flow+"#key reuse", 10))
			if took := time.Since(began); err != nil || took > 10*time.Millisecond {
				t.Errorf("%s: a write of 2 ms took %v and returned %v, want no wait for the backlog", flow, took, err)
			}
			time.Sleep(time.Second)
		})
	}
}

func TestOutbox_RejectsInvalidCommand(t *testing.T) {
	t.Parallel()
	invalid := session.Invalid("", "the command is invalid")
	limits := batching.Limits{
		QueueCommands: 10, QueueBytes: 1 << 20, BatchCommands: 10, BatchBytes: 1 << 20, BatchesInFlight: 1,
	}
	o := batching.New(batching.Config{
		Limits: limits, Validate: func(*fsmpb.Command) error { return invalid }, Classify: flowOfWrite,
		Deliver: func(b *batching.Batch) {
			t.Error("the command was delivered")
			commands := b.MarkSent()
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		},
	})
	if _, _, err := o.Submit(t.Context(), &fsmpb.Command{}); !errors.Is(err, invalid) {
		t.Errorf("got %v, want %v", err, invalid)
	}
}
