package batching_test

import (
	"slices"
	"strconv"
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

// fillShare returns the bytes that a user of the policy shop can append in commands of 100 bytes.
func fillShare(shares *batching.EntryShares, user string, limit int64) (bytes int64) {
	f := batching.Flow{Group: "revocations", Owner: fsm.KeyOwner{Name: user}, Subgroup: "shop"}
	for bytes <= 2*limit && shares.Take(f, 100, limit) {
		bytes += 100
	}
	return bytes
}

// A user can shrink the shares with its other flows.
func TestEntryShares_ShrunkShareLeavesRoomForOtherUsersOfPolicy(t *testing.T) {
	t.Parallel()
	const first, shrunk, grown = 102_400, 25_600, 1_024_000
	var shares batching.EntryShares
	for _, step := range []struct {
		user        string
		limit, want int64
	}{
		{"mal", first, first / 2},
		{"mal", shrunk, 0},
		{"ann", shrunk, shrunk / 4},
		{"bob", shrunk, shrunk / 8},
		{"eve", 0, 0},
		{"mal", grown, (grown-shrunk/4-shrunk/8)/2 - first/2},
	} {
		if got := fillShare(&shares, step.user, step.limit); got != step.want {
			t.Errorf("%s took %d bytes of a share of %d, want %d", step.user, got, step.limit, step.want)
		}
	}
}

func TestEntryShares_EachUserOfPolicyLeavesHalfOfTheRest(t *testing.T) {
	t.Parallel()
	const limit = 102_400
	var shares batching.EntryShares
	var got []int64
	for n := range 13 {
		got = append(got, fillShare(&shares, strconv.Itoa(n), limit)/100)
	}
	if want := []int64{512, 256, 128, 64, 32, 16, 8, 4, 2, 1, 1, 0, 0}; !slices.Equal(got, want) {
		t.Errorf("the users appended %v commands, want %v", got, want)
	}
}
