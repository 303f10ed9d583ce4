package batching_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/node/batching"
)

func TestEntryShares_RefundReturnsOnlyWhatWasTakenSinceReset(t *testing.T) {
	t.Parallel()
	const limit = 100
	var shares batching.EntryShares
	shop := batching.ApplicationFlow("shop")
	takeAll := func() bool { return shares.Take(shop, limit, limit) }
	if !takeAll() || takeAll() {
		t.Fatal("the share does not hold exactly one command of its size")
	}
	shares.Refund(shop, limit)
	if !takeAll() {
		t.Error("a command that was not appended still fills the share")
	}

	shares.Reset()
	shares.Refund(shop, limit)
	if !takeAll() || takeAll() {
		t.Error("a refund from before Reset changes the next share")
	}
}
