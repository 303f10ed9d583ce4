//go:build !race

package redis_test

import (
	"io"
	"runtime"
	"strings"
	"testing"
)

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

func TestLargeCommand_IsAllocatedOnce(t *testing.T) { // not parallel: other tests' allocations would count
	const rounds, valueBytes = 500, 20_000
	const want = "-ERR wrong number of arguments for 'get' command\r\n"
	w := start(t).open()
	command, reply := []byte(encode("GET", "key", strings.Repeat("x", valueBytes))), make([]byte, len(want))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range rounds {
		if _, err := w.Write(command); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(w.Conn, reply); err != nil || string(reply) != want {
			t.Fatalf("got %q, %v, want %q", reply, err, want)
		}
	}
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / rounds; got > valueBytes*3/2 {
		t.Errorf("a command of %d bytes allocates %d", valueBytes, got)
	}
}
