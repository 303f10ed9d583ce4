package link_test

import (
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// TestMain fails the package when a goroutine outlives the links that the tests closed.
func TestMain(m *testing.M) {
	testutil.SetParallel(8)
	os.Exit(testutil.VerifyNoLeaks(m))
}
