package auth_test

import (
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/leaktest"
	"github.com/hydrastore/hydrastore/internal/testparallel"
)

func TestMain(m *testing.M) {
	testparallel.Run(8)
	os.Exit(leaktest.Verify(m))
}
