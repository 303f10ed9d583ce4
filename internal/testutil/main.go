package testutil

import (
	"flag"
	"fmt"
	"os"
	"time"

	"go.uber.org/goleak"
)

// SetParallel overrides -parallel. It is for the TestMain of packages whose tests mostly wait for timers and elections.
func SetParallel(n int) {
	flag.Parse()
	if err := flag.Set("test.parallel", fmt.Sprint(n)); err != nil {
		panic(err) // not in a test binary
	}
}

// PreferMemoryTempDir points TMPDIR at a file system in memory, so that nodes do not wait for fsync. It is for
// TestMain. It does nothing if there is none with enough space, if TMPDIR is set, or in an integration run, which
// thereby covers real disks.
func PreferMemoryTempDir() {
	if dir := memoryDir(); dir != "" && !Integration && os.Getenv("TMPDIR") == "" {
		_ = os.Setenv("TMPDIR", dir) // fails only for an invalid name
	}
}

// VerifyNoLeaks runs the tests and then the cleanups. It returns the tests' exit code, or 1 if they passed but left a
// goroutine running. It waits up to Timeout, because a probe or a dial in flight returns only at its own timeout.
func VerifyNoLeaks(tests interface{ Run() int }, cleanups ...func()) (code int) {
	code = tests.Run()
	for _, cleanup := range cleanups {
		cleanup()
	}
	if code != 0 {
		return code
	}
	for deadline := time.Now().Add(Timeout); ; {
		err := goleak.Find() // retries briefly
		if err == nil {
			return 0
		}
		if time.Now().After(deadline) {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
}
