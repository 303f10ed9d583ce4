package node_test

import (
	"bytes"
	"context"
	"errors"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// pendingRequest is a request that a test has sent and that is blocked.
type pendingRequest struct {
	name string
	done chan error
}

// sendAsync sends a request on a goroutine labeled with its name.
func sendAsync(ctx context.Context, name string, request func(ctx context.Context) error) *pendingRequest {
	h := &pendingRequest{name: name, done: make(chan error, 1)}
	go pprof.Do(ctx, pprof.Labels("held", name), func(ctx context.Context) { h.done <- request(ctx) })
	return h
}

// awaitIn waits until the request is blocked in one of these functions, and so has done everything before it.
func (h *pendingRequest) awaitIn(t *testing.T, functions ...string) {
	t.Helper()
	testutil.Eventually(t, h.name+" to wait", func() error {
		select {
		case err := <-h.done:
			h.done <- err
			t.Fatalf("%s did not wait: %v", h.name, err)
		default:
		}
		var stacks bytes.Buffer
		if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
			return err
		}
		for _, stack := range strings.Split(stacks.String(), "\n\n") {
			if strings.Contains(stack, `"held":"`+h.name+`"`) &&
				slices.ContainsFunc(functions, func(f string) bool { return strings.Contains(stack, f+"+") }) {
				return nil
			}
		}
		return errors.New("it is elsewhere")
	})
}
