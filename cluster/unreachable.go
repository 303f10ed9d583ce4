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
	// answerGrace is how long an address of the join list may be silent before an operator hears of it: nodes of a new
	// cluster start one after the other.
	answerGrace = 3 * time.Second
	// answerReminder is how often an operator hears of it again.
	answerReminder = time.Minute
)

// unanswered remembers which addresses do not answer, and why.
type unanswered struct {
	mu    sync.Mutex
	addrs map[string]*silentAddress
}

type silentAddress struct {
	since, told time.Time
	why         string // the newest cause; the first of those that differ in numbers alone, such as ports
}

func newUnanswered() *unanswered { return &unanswered{addrs: map[string]*silentAddress{}} }

// failed notes a failure. why is "" while an operator need not know; warn says that the log should have it now.
func (u *unanswered) failed(addr string, err error) (why string, warn bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	now, s := time.Now(), u.addrs[addr]
	if s == nil {
		s = &silentAddress{since: now}
		u.addrs[addr] = s
	}
	if now.Sub(s.since) < answerGrace {
		return "", false
	}
	if cause := causeOf(err); withoutNumbers(cause) != withoutNumbers(s.why) {
		s.why = cause
	}
	if warn = s.told.IsZero() || now.Sub(s.told) >= answerReminder; warn {
		s.told = now
	}
	return s.why, warn
}

func withoutNumbers(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, s)
}

// answered forgets the failures of an address.
func (u *unanswered) answered(addr string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.addrs, addr)
}

// causeOf says in few words why an address cannot be reached.
func causeOf(err error) string {
	var (
		name *net.DNSError
		dial *net.OpError
	)
	switch {
	case errors.As(err, &name):
		return "the name " + name.Name + " cannot be resolved: " + name.Err
	case errors.Is(err, context.DeadlineExceeded):
		return "no answer in time"
	case errors.As(err, &dial):
		return dial.Err.Error()
	}
	return err.Error()
}
