//go:build integration

package applications_test

import (
	"log"
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// programs is the folder of programs that tests have built.
var programs string

func TestMain(m *testing.M) {
	testutil.SetParallel(4) // an application that waits for its store leaves the processor to others
	var err error
	if programs, err = os.MkdirTemp("", "hydrastore-applications-"); err != nil {
		log.Fatal(err)
	}
	os.Exit(testutil.VerifyNoLeaks(m, func() { _ = os.RemoveAll(programs) }))
}
