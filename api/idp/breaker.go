package idp

import (
	"maps"
	"sync"
	"time"
)

// forgetUserAfter is how long a user's circuit is kept after its next trial was due. It frees the circuits of users
// whose sessions have ended.
const forgetUserAfter = 24 * time.Hour

// breaker is the circuit breaker for the refreshes at one provider. A refresh that gets no response can lose its token,
// and keeps one of the slots that all providers share. So after one, only single trials are sent, at growing intervals,
// until the provider responds.
//
// A user can cause such failures, for example with a profile that is too large. So a failure opens only the circuit of
// its user. When two users fail in a row, the provider's circuits open, too. The zero value is closed. Its methods are
// safe for concurrent use.
type breaker struct {
	mu         sync.Mutex
	users      map[string]*circuit // open ones only
	lastFailed string              // the user of the latest refresh, if it failed
	// The provider has one circuit for the users who have failed and one for the others, so that a user who always fails
	// cannot take all trials.
	failedUsers, otherUsers circuit
}

// circuit spaces the trials of failing refreshes. The zero value is closed.
type circuit struct {
	pause     time.Duration // between two trials; 0 = closed
	nextTrial time.Time
}

// allow reports whether a refresh of the user may be sent.
func (b *breaker) allow(user string, now time.Time, maxPause time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	own := b.users[user]
	if own == nil {
		return b.otherUsers.allow(now, maxPause)
	}
	if now.Before(own.nextTrial) || !b.failedUsers.allow(now, maxPause) {
		return false
	}
	return own.allow(now, maxPause)
}

// recordFailure records a refresh without a response.
func (b *breaker) recordFailure(user string, now time.Time, firstPause time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	opened := circuit{pause: firstPause, nextTrial: now.Add(firstPause)}
	followsOtherUser := b.lastFailed != "" && b.lastFailed != user
	if followsOtherUser && b.otherUsers.pause == 0 {
		b.failedUsers, b.otherUsers = opened, opened
	}
	b.lastFailed = user

	maps.DeleteFunc(b.users, func(_ string, c *circuit) bool { return now.Sub(c.nextTrial) > forgetUserAfter })
	if b.users == nil {
		b.users = map[string]*circuit{}
	}
	if b.users[user] == nil {
		b.users[user] = &opened
	}
}

// recordResponse records a refresh to which the provider has responded.
func (b *breaker) recordResponse(user string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failedUsers, b.otherUsers = circuit{}, circuit{}
	b.lastFailed = ""
	delete(b.users, user)
}

func (c *circuit) allow(now time.Time, maxPause time.Duration) bool {
	if c.pause == 0 {
		return true
	}
	if now.Before(c.nextTrial) {
		return false
	}
	c.pause = min(2*c.pause, maxPause)
	c.nextTrial = now.Add(c.pause)
	return true
}
