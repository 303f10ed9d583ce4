package auth_test

import (
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestMain(m *testing.M) {
	auth.LimitDirectoryResponseDepth()
	testutil.SetParallel(8)
	os.Exit(testutil.VerifyNoLeaks(m))
}
