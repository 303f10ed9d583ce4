package redis

import (
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// endlessInput is a connection that fills every buffer.
type endlessInput struct{ net.Conn }

func (endlessInput) Read(p []byte) (int, error)      { return len(p), nil }
func (endlessInput) SetReadDeadline(time.Time) error { return nil }

// A client can leave the last byte unparsed for good, behind a blocking command. The test is not parallel, because it
// measures the heap.
func TestReadAhead_KeepsOnlyWhatIsCharged(t *testing.T) {
	const connections, unlimited = 64, -1 << 30
	for length, chunks := range map[int]int{1: 4000, largeChunk/2 + 1: 1, largeChunk: 1} {
		all, scratch := make([]transport, connections), make([]byte, length)
		before, charged := testutil.LiveHeapBytes(), 0
		for i := range all {
			c := &all[i]
			c.raw, c.socket = &connlimit.Conn{Conn: endlessInput{}}, endlessInput{}
			c.account = &memoryAccount{held: unlimited}
			for range chunks {
				c.readAhead(scratch, time.Time{})
			}
			for left := chunks*length - 1; left > 0; {
				left -= c.consumeReadAheadBuffer(scratch[:min(left, length)])
			}
			charged += c.account.usedBytes() - unlimited
		}
		if heap := testutil.LiveHeapBytes() - before; heap > int64(charged)+1<<20 {
			t.Errorf("chunks of %d bytes: %d bytes are kept, and %d charged", length, heap, charged)
		}
		runtime.KeepAlive(all)
	}
}
