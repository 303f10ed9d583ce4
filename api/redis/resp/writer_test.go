package resp_test

import (
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

type closedConn struct{}

func (closedConn) Write([]byte) (int, error) { return 0, net.ErrClosed }

// Allocations count the encoded elements, because a status with a line break is copied. The test is not parallel.
func TestWriter_StopsEncodingAfterError(t *testing.T) {
	const elements = 100_000
	statuses := slices.Repeat([]keyspace.Reply{keyspace.Status("a status of\ntwo lines")}, elements)
	for _, kind := range []keyspace.Kind{keyspace.KindArray, keyspace.KindPairMap} {
		allocations := testing.AllocsPerRun(1, func() {
			w := resp.Writer{To: closedConn{}}
			w.WriteReply(keyspace.Reply{Kind: kind, Elems: statuses})
			w.Flush()
		})
		if allocations > elements/10 {
			t.Errorf("kind %v: got %.0f allocations for %d elements", kind, allocations, elements)
		}
	}
}

// stackRecorder keeps its input, and the most stack frames that any write has had.
type stackRecorder struct {
	input  []byte
	frames int
}

func (r *stackRecorder) Write(p []byte) (int, error) {
	r.input = append(r.input, p...)
	r.frames = max(r.frames, runtime.Callers(0, make([]uintptr, 100)))
	return len(p), nil
}

// A write can block for as long as the client does not read, and the stack cannot shrink meanwhile.
func TestWriter_StackDoesNotGrowWithNesting(t *testing.T) {
	t.Parallel()
	const depth, maxFrames = 1000, 20
	value := strings.Repeat("x", 70_000)
	reply := keyspace.Bulk(value)
	for range depth {
		reply = keyspace.Array(reply, keyspace.Int(1))
	}
	want := strings.Repeat("*2\r\n", depth) + "$70000\r\n" + value + "\r\n" + strings.Repeat(":1\r\n", depth)
	for _, isRESP3 := range []bool{false, true} {
		var got stackRecorder
		w := resp.Writer{To: &got, RESP3: isRESP3}
		w.WriteReply(reply)
		w.Flush()
		if string(got.input) != want {
			t.Errorf("RESP3 %t: got %d bytes that differ from the expected %d", isRESP3, len(got.input), len(want))
		}
		if got.frames > maxFrames {
			t.Errorf("RESP3 %t: a write had at least %d stack frames, want at most %d", isRESP3, got.frames, maxFrames)
		}
	}
}
