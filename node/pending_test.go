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

// held is a request that a test has sent, and that waits for something.
type held struct {
	name string
	done chan error
}

// hold sends a request on a goroutine that has its name.
func hold(ctx context.Context, name string, request func(ctx context.Context) error) *held {
	h := &held{name: name, done: make(chan error, 1)}
	go pprof.Do(ctx, pprof.Labels("held", name), func(ctx context.Context) { h.done <- request(ctx) })
	return h
}

// awaitIn waits until the request stands in one of these functions: so it has arrived, and has done all that comes
// before.
func (h *held) awaitIn(t *testing.T, functions ...string) {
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
