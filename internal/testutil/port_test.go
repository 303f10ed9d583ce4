package testutil_test

import (
	"net"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestFreeAddress_IsFreeAndUnique(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for range 50 {
		address, err := testutil.FreeAddress()
		if err != nil {
			t.Fatal(err)
		}
		if seen[address] {
			t.Fatalf("%s was returned twice", address)
		}
		seen[address] = true
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatalf("%s is not free: %v", address, err)
		}
		defer l.Close()
	}
}

// The tests of several packages run at once, each in its own process. No other process may get a port between its
// allocation and the start of the node that binds it.
func TestFreeAddress_DiffersBetweenProcesses(t *testing.T) {
	t.Parallel()
	owner := map[string]int{}
	for process := range 8 {
		address, end, err := testutil.AsAnotherProcess()
		if err != nil {
			t.Fatal(err)
		}
		defer end()
		for range 400 {
			got, err := address()
			if err != nil {
				t.Fatal(err)
			}
			if other, taken := owner[got]; taken && other != process {
				t.Fatalf("processes %d and %d both got %s", other, process, got)
			}
			owner[got] = process
		}
	}
}
