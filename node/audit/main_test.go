package audit_test

import (
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestMain(m *testing.M) {
	testutil.PreferMemoryTempDir()
	os.Exit(m.Run())
}
