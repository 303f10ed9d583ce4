package cluster

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"
	"unicode"
)

const (
	// unreachableGrace is how long a join address may fail before it is reported. The nodes of a new cluster start one
	// after another.
	unreachableGrace = 3 * time.Second
	// unreachableWarnInterval is how often the warning is repeated.
	unreachableWarnInterval = time.Minute
)

// unreachableAddresses records which addresses are failing, and why.
type unreachableAddresses struct {
	mu    sync.Mutex
	addrs map[string]*failingAddress
}

type failingAddress struct {
	since, warnedAt time.Time
	cause           string // latest error; errors that differ only in numbers, such as ports, count as the same
}

func newUnreachableAddresses() *unreachableAddresses {
	return &unreachableAddresses{addrs: map[string]*failingAddress{}}
}

// recordFailure records a failure. It returns the cause, or "" during the grace period, and whether to log a warning
// now.
func (u *unreachableAddresses) recordFailure(addr string, err error) (cause string, warn bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	now, s := time.Now(), u.addrs[addr]
	if s == nil {
		s = &failingAddress{since: now}
		u.addrs[addr] = s
	}
	if now.Sub(s.since) < unreachableGrace {
		return "", false
	}
	if cause := describeConnError(err); stripDigits(cause) != stripDigits(s.cause) {
		s.cause = cause
	}
	if warn = s.warnedAt.IsZero() || now.Sub(s.warnedAt) >= unreachableWarnInterval; warn {
		s.warnedAt = now
	}
	return s.cause, warn
}

func stripDigits(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, s)
}

// recordSuccess clears the failures of an address.
func (u *unreachableAddresses) recordSuccess(addr string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.addrs, addr)
}

// describeConnError returns a short description of a connection error.
func describeConnError(err error) string {
	var (
		name *net.DNSError
		dial *net.OpError
	)
	switch {
	case errors.As(err, &name):
		return "the name " + name.Name + " cannot be resolved: " + name.Err
	case errors.Is(err, context.DeadlineExceeded):
		return "timed out"
	case errors.As(err, &dial):
		return dial.Err.Error()
	}
	return err.Error()
}
