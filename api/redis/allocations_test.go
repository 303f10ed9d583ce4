//go:build !race

package redis_test

import "testing"

// TestGet_AllocatesLittle holds what a GET allocates, from the socket to its answer. The log in memory has a part in
// it. The race detector lets pools forget at random, so it takes no part.
func TestGet_AllocatesLittle(t *testing.T) { // not parallel: others would be counted, too
	for _, n := range []int{1, 16} {
		get := gets(t, n)
		get() // makes the buffers that later ones use again
		if got := testing.AllocsPerRun(1000, get); got > float64(8+28*n) {
			t.Errorf("%d commands allocate %v times, want at most %d", n, got, 8+28*n)
		}
	}
}
