package node_test

import (
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestMain(m *testing.M) {
	testutil.PreferMemoryTempDir()
	testutil.SetParallel(8)
	os.Exit(m.Run())
}
