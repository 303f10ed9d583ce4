package testutil_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// tests stands in for testing.M.
type tests func() int

func (t tests) Run() int { return t() }

func TestVerifyNoLeaks_WaitsForExitingGoroutines(t *testing.T) {
	end := make(chan struct{})
	later := tests(func() int {
		go func() { <-end }()
		time.AfterFunc(2*time.Second, func() { close(end) }) // longer than goleak alone waits
		return 0
	})
	cleaned := false
	if code := testutil.VerifyNoLeaks(later, func() { cleaned = true }); code != 0 || !cleaned {
		t.Errorf("exit code %d, cleaned up: %v; want 0, true", code, cleaned)
	}
}

func TestVerifyNoLeaks_KeepsExitCode(t *testing.T) {
	if code := testutil.VerifyNoLeaks(tests(func() int { return 3 })); code != 3 {
		t.Errorf("exit code %d, want the tests' 3", code)
	}
}
