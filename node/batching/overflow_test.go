package batching_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// pausedLog commits a batch only when the test tells it to. It needs a synctest bubble.
type pausedLog struct {
	t      *testing.T
	outbox *batching.CommandOutbox

	mu      sync.Mutex
	pending []pausedBatch // in the order of their arrival
}

type pausedBatch struct {
	description string // such as "overflow: blog shop"
	commit      chan struct{}
}

func newPausedLog(t *testing.T, batchesInFlight int) *pausedLog {
	limits := defaultLimits()
	limits.BatchesInFlight = batchesInFlight
	l := &pausedLog{t: t}
	l.outbox = newOutbox(limits, l.deliver)
	return l
}

func (l *pausedLog) deliver(b *batching.Batch) {
	var groups []string
	for group := range b.LoadByGroup() {
		groups = append(groups, group)
	}
	slices.Sort(groups)
	paused := pausedBatch{description: b.Group() + ": " + strings.Join(groups, " "), commit: make(chan struct{})}
	l.mu.Lock()
	l.pending = append(l.pending, paused)
	l.mu.Unlock()
	select {
	case <-paused.commit:
	case <-l.t.Context().Done():
	}
	commands := b.MarkSent()
	commands.Complete(1, make([]*fsmpb.Result, len(commands)))
}

// submit adds one write of the given size for each group.
func (l *pausedLog) submit(bytes int, groups ...string) {
	for _, group := range groups {
		go func() { _, _, _ = l.outbox.Submit(l.t.Context(), write(group, bytes)) }()
		synctest.Wait()
	}
}

// commit ends the batch in flight with the given position.
func (l *pausedLog) commit(i int) {
	l.mu.Lock()
	close(l.pending[i].commit)
	l.pending = slices.Delete(l.pending, i, i+1)
	l.mu.Unlock()
	synctest.Wait()
}

func (l *pausedLog) wantInFlight(want ...string) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	var got []string
	for _, b := range l.pending {
		got = append(got, b.description)
	}
	if !slices.Equal(got, want) {
		l.t.Fatalf("got the batches %q, want %q", got, want)
	}
}

const smallBytes, largeBytes = 10, 60_000

func TestOutbox_OnlySmallWritesOfFurtherGroupsShareOverflowBatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newPausedLog(t, 2)
		l.submit(largeBytes, "a", "b", "large", "larger")
		l.submit(smallBytes, "a", "logins", "revocations", "blog", "shop")
		l.wantInFlight("a: a", "b: b", "overflow: logins", "overflow: revocations")
		l.commit(2)
		l.wantInFlight("a: a", "b: b", "overflow: revocations", "overflow: blog shop")
		l.commit(2)
		l.commit(1)
		l.wantInFlight("a: a", "overflow: blog shop", "large: large")
	})
}

func TestOutbox_GroupsShareTheOnlyBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newPausedLog(t, 1)
		l.submit(smallBytes, "wiki", "blog")
		l.submit(largeBytes, "shop")
		l.wantInFlight("wiki: wiki")
		l.commit(0)
		l.wantInFlight("shop: blog shop")
	})
}

// The leader holds back each batch of a flooding application for a second. Time is simulated.
func TestOutbox_ManyHeldGroupsDelayNoLogin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const commit = 10 * time.Millisecond
		o := newOutbox(defaultLimits(), func(b *batching.Batch) {
			commands, wait := b.MarkSent(), commit
			if strings.HasPrefix(b.Group(), "flood") {
				wait = time.Second
			}
			<-time.After(wait)
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		})
		var floods sync.WaitGroup
		for i := range 40 {
			floods.Go(func() { offer(o, fmt.Sprint("flood", i), 5*time.Millisecond, 5*time.Second) })
		}
		if logins := offer(o, "logins", 100*time.Millisecond, 5*time.Second); logins.slowest > 5*commit {
			t.Errorf("got %v within %v, want successes within %v", logins.byCode, logins.slowest, 5*commit)
		} else if logins.byCode[""] != 50 {
			t.Errorf("got %v, want 50 successes", logins.byCode)
		}
		floods.Wait()
		o.Close(t.Context())
	})
}

// The log takes 300 ms for each command, as if three nodes sent as many to a busy machine. Time is simulated.
func TestOutbox_LongCommandsOfManyGroupsKeepKnownOutcomes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turn := make(chan struct{}, 1)
		o := newOutbox(defaultLimits(), func(b *batching.Batch) {
			commands := b.MarkSent()
			turn <- struct{}{}
			<-time.After(300 * time.Millisecond)
			<-turn
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		})
		out := &outcomes{byCode: map[session.Code]int{}}
		var callers sync.WaitGroup
		for i := range 16 {
			callers.Go(func() {
				for range 10 {
					ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
					_, _, err := o.Submit(batching.WithWork(ctx, 40*time.Millisecond), write(fmt.Sprint("flood", i), 10))
					cancel()
					out.add(err, 0, 0)
				}
			})
		}
		callers.Wait()
		o.Close(t.Context())
		if out.byCode[""] < 20 || out.byCode[session.CodeOutcomeUnknown] > 0 {
			t.Errorf("got %v, want at least 20 successes and no unknown outcome", out.byCode)
		}
	})
}
