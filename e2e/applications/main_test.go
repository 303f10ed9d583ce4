//go:build integration

package applications_test

import (
	"log"
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// binDir holds the programs that tests have built.
var binDir string

func TestMain(m *testing.M) {
	testutil.SetParallel(4) // applications mostly wait for their store
	var err error
	if binDir, err = os.MkdirTemp("", "hydrastore-applications-"); err != nil {
		log.Fatal(err)
	}
	os.Exit(testutil.VerifyNoLeaks(m, func() { _ = os.RemoveAll(binDir) }))
}
