// Package testutil is the support code that tests of several packages share. Product code must not import it.
//
// Tests run at three levels:
//
//	go test -short              starts no process
//	go test                     also starts the hydrastore binary; needs nothing but Go
//	go test -tags integration   also runs load tests and the programs that scripts/ci-deps installs
package testutil

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// Timeout bounds a wait for something that takes seconds at most on an idle machine.
const Timeout = time.Minute

// Eventually polls condition until it returns true or a nil error, and fails the test after Timeout.
func Eventually[R any](t testing.TB, what string, condition func() R) {
	t.Helper()
	deadline := time.Now().Add(Timeout)
	for interval := time.Millisecond; ; interval = min(interval+interval/4, 50*time.Millisecond) {
		result := any(condition())
		if result == nil || result == true {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %v waiting for %.200s: %v", Timeout, what, result)
		}
		time.Sleep(interval)
	}
}

// Count returns many in an integration run, and few otherwise.
func Count(few, many int) int {
	if Integration {
		return many
	}
	return few
}

// CountFromEnv returns the positive number in the environment variable, or Count(few, many) if it is not set.
func CountFromEnv(t testing.TB, variable string, few, many int) int {
	t.Helper()
	value := os.Getenv(variable)
	if value == "" {
		return Count(few, many)
	}
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 {
		t.Fatalf("%s is %q, want a positive number", variable, value)
	}
	return n
}

// SkipIfShort skips a test that starts processes when -short is set.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes: run it without -short")
	}
}

// RequireIntegration skips a load test without the integration tag, because it would slow down concurrent tests.
func RequireIntegration(t testing.TB) {
	t.Helper()
	if !Integration {
		t.Skip("load test: run it with -tags integration")
	}
}

// RequireExternal marks a test that needs a program other than Go and Hydrastore. Without the integration tag it skips
// the test, whatever is installed. With the tag it fails the test if lookupErr reports a missing program.
func RequireExternal(t testing.TB, lookupErr error) {
	t.Helper()
	if !Integration {
		t.Skip("needs an external program: run scripts/ci-deps, then go test -tags integration")
	}
	SkipIfShort(t)
	if lookupErr != nil {
		t.Fatal(lookupErr)
	}
}

// RequireProgram is RequireExternal for an executable, given by path or found in PATH. It returns the path.
func RequireProgram(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		err = fmt.Errorf("%w: scripts/ci-deps installs it", err)
	}
	RequireExternal(t, err)
	return path
}

// ToolPath returns a path below the cache directory into which scripts/ci-deps installs pinned programs.
func ToolPath(elem ...string) string {
	cache, _ := os.UserCacheDir() // without one, the caller's lookup fails
	return filepath.Join(append([]string{cache, "hydrastore-tools"}, elem...)...)
}
