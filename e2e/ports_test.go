package e2e_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// freeAddress returns a local address that is free for TCP and UDP.
func freeAddress(t *testing.T) string {
	t.Helper()
	address, err := testutil.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	return address
}
