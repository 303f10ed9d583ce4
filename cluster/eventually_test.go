package cluster_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// testTimeout limits every wait for an expected event.
const testTimeout = time.Minute

// eventuallyFails retries until the leader returns want. Without a leader, the call fails with other errors.
func eventuallyFails(t *testing.T, what string, want error, call func() error) {
	t.Helper()
	testutil.Eventually(t, fmt.Sprintf("%s: %v", what, want), func() bool {
		err := call()
		if err == nil {
			t.Fatalf("%s: done, want %v", what, want)
		}
		return errors.Is(err, want)
	})
}

// eventuallySucceeds retries until the call succeeds. It fails while there is no leader.
func eventuallySucceeds(t *testing.T, what string, call func() error) {
	t.Helper()
	testutil.Eventually(t, what, func() bool {
		err := call()
		if err != nil {
			t.Logf("%s: %v", what, err)
		}
		return err == nil
	})
}
