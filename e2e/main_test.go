package e2e_test

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

// patience bounds waits for what a good run has within seconds; a busy machine needs more.
const patience = 60 * time.Second

// buildDir is TestMain's folder for the binary; it goes when all tests have ended.
var buildDir string

func TestMain(m *testing.M) {
	redis.LogTo(slog.New(slog.DiscardHandler)) // of those who start servers of it
	flag.Parse()
	if !testutil.Integration {
		testutil.SetParallel(8) // most of the time they wait for elections and deadlines
	}
	var err error
	if buildDir, err = os.MkdirTemp("", "hydrastore-e2e-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	os.RemoveAll(buildDir)
	os.Exit(code)
}

// binary is the path of the hydrastore under test, built when the first test asks.
var binary = sync.OnceValues(func() (string, error) { return testutil.BuildHydrastore(buildDir) })

func mustBinary(t *testing.T) string {
	t.Helper()
	testutil.SkipIfShort(t)
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// judgesTimes marks a test that judges how fast the servers are. Thorough tests run it alone. Others judge it so mildly
// that it may run beside the rest.
func judgesTimes(t *testing.T) {
	t.Helper()
	if !testutil.Integration {
		t.Parallel()
	}
}
