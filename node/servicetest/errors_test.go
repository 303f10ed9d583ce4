package servicetest_test

import (
	"crypto/rand"
	"errors"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

func fieldOf(err error) string {
	if e, ok := errors.AsType[*session.Error](err); ok {
		return e.Field
	}
	return ""
}

func retryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*session.Error](err); ok {
		return e.RetryAfter
	}
	return 0
}

// mustKey generates an unknown key.
func mustKey(e *env) session.Key {
	e.Helper()
	k, err := session.NewKey(rand.Reader)
	e.ok("draw a key", err)
	return k
}

func netAddr(s string) netip.Addr { return netip.MustParseAddr(s) }
