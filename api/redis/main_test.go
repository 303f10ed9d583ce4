package redis_test

import (
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestMain(m *testing.M) {
	testutil.SetParallel(8)
	os.Exit(testutil.VerifyNoLeaks(m))
}
