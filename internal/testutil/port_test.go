package testutil_test

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestReserveAddress_AllowsRestarts(t *testing.T) {
	t.Parallel()
	address := testutil.ReserveAddress(t)
	for range 2 {
		if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("without a listener: got %v, want a refused connection", err)
		}
		stream, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		packets, err := net.ListenPacket("udp", address)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(stream.Close(), packets.Close(), conn.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestReserveAddress_SkipsOccupiedPorts(t *testing.T) {
	t.Parallel()
	pool := testutil.NewPortPool(t)
	pool.Reserve()

	occupied := pool.Next()
	if stream, err := net.Listen("tcp", occupied); err == nil { // or another program occupies it
		defer stream.Close()
	}
	if pool.Reserve() == occupied {
		t.Errorf("got %s, which is in use for TCP", occupied)
	}

	occupied = pool.Next()
	if packets, err := net.ListenPacket("udp", occupied); err == nil {
		defer packets.Close()
	}
	if pool.Reserve() == occupied {
		t.Errorf("got %s, which is in use for UDP", occupied)
	}
}

// The tests of several packages run at once, each in its own process, and may need more than one block of ports.
func TestReserveAddress_IsExclusive(t *testing.T) {
	t.Parallel()
	owner := map[string]int{}
	for process := range 8 {
		pool := testutil.NewPortPool(t)
		for range 150 {
			address := pool.Reserve()
			if other, taken := owner[address]; taken {
				t.Fatalf("processes %d and %d both got %s", other, process, address)
			}
			owner[address] = process
		}
	}
}
