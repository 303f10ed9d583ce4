package e2e_test

import (
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// waitTimeout bounds waits that normally take seconds, with a margin for busy machines.
const waitTimeout = 60 * time.Second

// buildDir holds the binary. TestMain removes it after all tests.
var buildDir string

func TestMain(m *testing.M) {
	flag.Parse()
	if !testutil.Integration {
		testutil.SetParallel(8) // tests mostly wait for elections and timeouts
	}
	var err error
	if buildDir, err = os.MkdirTemp("", "hydrastore-e2e-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	testutil.PreferMemoryTempDir() // not for the binary: such file systems often forbid execution
	code := m.Run()
	os.RemoveAll(buildDir)
	os.Exit(code)
}

// binary returns the path of the hydrastore under test, building it on first use.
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

// timingTest marks a test that asserts on latency. In thorough mode it runs alone. Otherwise its limits are loose
// enough to run in parallel.
func timingTest(t *testing.T) {
	t.Helper()
	if !testutil.Integration {
		t.Parallel()
	}
}
