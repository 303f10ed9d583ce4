package faircom_test

import (
	"context"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestDeleteSession_WaitsInNoQueueThatCopyOfTokenCanFill(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	token, _ := h.create("ada", nil)
	h.service.SetHook(func(ctx context.Context, method string, c contract.Call) error {
		if contract.NeedsRequestSlot(ctx) || (method == "Peek" && !c.NoAttributes) {
			return session.Errorf(session.CodeOverloaded, "the queue is full")
		}
		return nil
	})
	wantCode(t, h.send("deleteSession", token, nil), 0)
}
