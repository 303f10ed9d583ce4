package contract_test

import (
	"context"
	"errors"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
)

func TestTakeTurn_SparesHolderOfEncodingSlot(t *testing.T) {
	t.Parallel()
	errWaited := errors.New("waited for a turn")
	ctx, slot := contract.WithRequestSlot(t.Context(), "GET")
	ctx = contract.WithTurns(ctx, func(context.Context) error { return errWaited })
	want := func(when string, want error) {
		t.Helper()
		if got := contract.TakeTurn(ctx); !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}
	want("before the slot", errWaited)
	if err := contract.TakeEncodingSlot(ctx, func() (func(), error) { return func() {}, nil }); err != nil {
		t.Fatal(err)
	}
	want("with the slot", nil)
	slot.EndEncoding()
	want("after the slot", errWaited)
}
