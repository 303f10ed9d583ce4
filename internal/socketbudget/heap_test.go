package socketbudget_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/socketbudget"
)

func newHeap(maxBytes int64) *socketbudget.HeapBudget {
	return socketbudget.NewHeap(func() int64 { return maxBytes }, slog.New(slog.DiscardHandler))
}

// charged returns a connection of owner with an open account.
func charged(h *socketbudget.HeapBudget, owner string, bytes int64) *conn {
	c := &conn{owner: owner}
	h.Open(c).Charge(bytes)
	return c
}

// runOneCheck needs a synctest bubble.
func runOneCheck(t *testing.T, h *socketbudget.HeapBudget) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	h.Run(ctx)
}

func TestAccount_CountsUntilClosed(t *testing.T) {
	t.Parallel()
	h := newHeap(0)
	charged(h, "blog", 5)
	account := h.Open(&conn{})
	account.Charge(30)
	account.Charge(-10)
	if got := h.Bytes(); got != 25 {
		t.Errorf("got %d bytes, want 25", got)
	}
	account.Close()
	account.Charge(-20) // as at the end of a write that the close has interrupted
	account.Close()
	if got := h.Bytes(); got != 5 {
		t.Errorf("got %d bytes after the close, want 5", got)
	}
}

func TestHeapBudget_EvictsLargestConnectionOfLargestOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newHeap(100)
		other, large, small := charged(h, "shop", 50), charged(h, "flood", 40), charged(h, "flood", 10)
		runOneCheck(t, h)
		if h.Evicted() != 0 {
			t.Fatalf("evicted %d connections at the limit", h.Evicted())
		}
		charged(h, "flood", 1)
		runOneCheck(t, h)
		if !large.evicted || other.evicted || small.evicted || h.Evicted() != 1 {
			t.Errorf("got %+v, %+v and %+v, want only the second one evicted", other, large, small)
		}
	})
}

func TestHeapBudget_EvictsNewConnectionsOfOwnerLast(t *testing.T) {
	t.Parallel()
	for maxBytes, wantEvicted := range map[int64]bool{90: false, 89: true} {
		synctest.Test(t, func(t *testing.T) {
			h := newHeap(maxBytes)
			old := charged(h, "unauthenticated", 30)
			<-time.After(time.Second)
			inHandshake := charged(h, "unauthenticated", 90)
			runOneCheck(t, h)
			if !old.evicted || inHandshake.evicted != wantEvicted {
				t.Errorf("limit %d: got %+v and the new %+v", maxBytes, old, inHandshake)
			}
		})
	}
}
