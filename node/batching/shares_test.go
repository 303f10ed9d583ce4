package batching_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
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

func TestEntryShares_UsersOfOnePolicyDivideOneShare(t *testing.T) {
	t.Parallel()
	const limit = 100
	var shares batching.EntryShares
	flowOf := func(policy, user string) batching.Flow {
		return batching.Flow{Group: "requests", Owner: fsm.KeyOwner{Name: user}, Subgroup: policy}
	}
	wantHalf := func(policy, user string, want bool) {
		t.Helper()
		if got := shares.Take(flowOf(policy, user), limit/2, limit); got != want {
			t.Errorf("%s under %s takes half of a share: got %t, want %t", user, policy, got, want)
		}
	}
	wantHalf("shop", "ann", true)
	wantHalf("shop", "ann", false)
	wantHalf("shop", "bob", true)
	wantHalf("shop", "eve", false)
	wantHalf("blog", "eve", true)
	shares.Refund(flowOf("shop", "bob"), limit/2)
	wantHalf("shop", "eve", true)
}
