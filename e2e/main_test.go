package e2e_test

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/e2e/program"
	"github.com/hydrastore/hydrastore/e2e/thorough"
	"github.com/hydrastore/hydrastore/internal/testparallel"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

// patience bounds waits for what a good run has within seconds; a busy machine needs more.
const patience = 60 * time.Second

// buildDir is TestMain's folder for the binary; it goes when all tests have ended.
var buildDir string

func TestMain(m *testing.M) {
	redis.LogTo(slog.New(slog.DiscardHandler)) // of those who start servers of it
	flag.Parse()
	if !thorough.Wanted() {
		testparallel.Run(8) // most of the time they wait for elections and deadlines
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
var binary = sync.OnceValues(func() (string, error) { return program.Hydrastore(buildDir) })

func mustBinary(t *testing.T) string {
	t.Helper()
	thorough.Processes(t, nil)
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// need returns the path of a program that scripts/ci-deps installs.
func need(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		err = fmt.Errorf("%w: scripts/ci-deps installs it", err)
	}
	thorough.Processes(t, err)
	return path
}

// judgesTimes marks a test that judges how fast the servers are. Thorough tests run it alone. Others judge it so mildly
// that it may run beside the rest.
func judgesTimes(t *testing.T) {
	t.Helper()
	if !thorough.Wanted() {
		t.Parallel()
	}
}

// eventually asks until there is no error, at most for patience.
func eventually(t *testing.T, what string, ask func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for pause := 2 * time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		err := ask()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s: %v", patience, what, err)
		}
		time.Sleep(pause)
	}
}
