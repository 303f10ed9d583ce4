package resp_test

import (
	"net"
	"slices"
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
