package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

// slowly delays a step, unless the request is canceled first.
func slowly(after time.Duration, then step) step {
	return func(r *http.Request) (*http.Response, error) {
		select {
		case <-time.After(after):
			return then(r)
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
}

// Nodes wait before they report a missing quorum. The client does not retry a node that it would have to cancel: that
// would lose the cause and leave the outcome of a write unknown.
func TestRetry_ReportsNoQuorum(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(*client.Client) error{"a read": get, "a change": unsafeWrite} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				nodes := &script{steps: map[string][]step{"a": {slowly(5*time.Second, responds(503, session.CodeNoQuorum))}}}
				c := nodes.client(t, func(c *client.Config) { c.Addresses = []string{"http://a"} })
				if err := call(c); session.CodeOf(err) != session.CodeNoQuorum || nodes.order() != "aaa" {
					t.Errorf("got %v after %s, want no quorum after three times", err, nodes.order())
				}
			})
		})
	}
}

// The first attempt on a node may be canceled; an earlier error from another node is still reported.
func TestRetry_CanceledAttemptKeepsCause(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		call func(*client.Client) error
		code session.Code
	}{"a read": {get, session.CodeNoQuorum}, "a change": {unsafeWrite, session.CodeOutcomeUnknown}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				nodes := &script{
					steps: map[string][]step{
						"a": {slowly(2*time.Second, responds(503, session.CodeNoQuorum))},
						"b": {hangsOnceConnected},
					},
				}
				c := nodes.client(
					t,
					func(c *client.Config) { c.Addresses, c.Timeout = []string{"http://a", "http://b"}, 3*time.Second },
				)
				err := test.call(c)
				if session.CodeOf(err) != test.code || !strings.Contains(err.Error(), "a sentence") ||
					!errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v, want code %s and the first node's message", err, test.code)
				}
			})
		})
	}
}

// hangsOnceConnected accepts the request and never responds.
func hangsOnceConnected(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	return hangs(r)
}

// The backoff stays within its limits for any number of rounds.
func TestBackoff_ManyRounds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := &script{steps: map[string][]step{"a": {responds(503, session.CodeNoQuorum)}}}
		c := nodes.client(
			t,
			func(c *client.Config) { c.Addresses, c.Rounds, c.Timeout = []string{"http://a"}, 100, time.Hour },
		)
		if err := get(c); session.CodeOf(err) != session.CodeNoQuorum || len(nodes.order()) != 100 {
			t.Errorf("got %v after %d times, want no quorum after 100", err, len(nodes.order()))
		}
	})
}
