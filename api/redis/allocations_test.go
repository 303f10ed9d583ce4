//go:build !race

package redis_test

import "testing"

// This test limits the allocations of a GET, from the socket to the reply, including the in-memory log. It does not run
// under the race detector, which makes pools drop items at random.
func TestGet_AllocatesLittle(t *testing.T) { // not parallel: other tests' allocations would count
	for _, n := range []int{1, 16} {
		get := gets(t, n)
		get() // warms up the buffer pools
		if got := testing.AllocsPerRun(1000, get); got > float64(8+28*n) {
			t.Errorf("%d commands allocate %v times, want at most %d", n, got, 8+28*n)
		}
	}
}
