package watermark_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/watermark"
)

var errWaiting = errors.New("still waiting")

// startWait calls Wait in a goroutine. The returned function reports its result, or errWaiting.
func startWait(ctx context.Context, x *watermark.Index, index uint64) func() error {
	result := make(chan error, 1)
	go func() { result <- x.Wait(ctx, index) }()
	synctest.Wait()
	return func() error {
		synctest.Wait()
		select {
		case err := <-result:
			return err
		default:
			return errWaiting
		}
	}
}

func wantResult(t *testing.T, what string, result func() error, want error) {
	t.Helper()
	if got := result(); !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestIndex_StoreReleasesSatisfiedWaiters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var x watermark.Index
		ctx, cancel := context.WithCancel(t.Context())
		above, below, equal := startWait(ctx, &x, 9), startWait(ctx, &x, 5), startWait(ctx, &x, 7)
		x.Store(7)
		x.Store(2) // a wait that was satisfied stays so
		wantResult(t, "index 5", below, nil)
		wantResult(t, "index 7", equal, nil)
		wantResult(t, "index 9", above, errWaiting)
		cancel()
		wantResult(t, "index 9 after the cancellation", above, context.Canceled)
		wantResult(t, "a reached index with an ended context", startWait(ctx, &x, 2), nil)
	})
}

func TestIndex_CloseEndsWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var x watermark.Index
		x.Store(7)
		errClosed := errors.New("closed")
		pending := startWait(t.Context(), &x, 8)
		x.Close(errClosed)
		wantResult(t, "a pending wait", pending, errClosed)
		wantResult(t, "a later wait", startWait(t.Context(), &x, 8), errClosed)
		wantResult(t, "a reached index", startWait(t.Context(), &x, 7), nil)
	})
}
