package service

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

const (
	// LoginFailuresPerSecond and LoginFailuresAtOnce bound the failed log-ins of this node that get a log entry of their
	// own: a flood of wrong passwords must not fill the log. The others are counted, and reported together.
	LoginFailuresPerSecond = 10
	LoginFailuresAtOnce    = 50
)

// loginFailures brings failed log-ins into the log, for the audit trail, without letting anybody wait.
type loginFailures struct {
	send func(context.Context, *fsmpb.Command) // waits for the outcome
	now  func() time.Duration                  // monotonic

	mu         sync.Mutex
	left       float64 // reports that may be sent at once
	filled     time.Duration
	unreported uint64
	timer      *time.Timer    // while some are unreported
	closed     bool           // the node stops, and has begun to wait for sending
	sending    sync.WaitGroup // reports under way
}

func newLoginFailures(s *Service) *loginFailures {
	f := &loginFailures{now: s.config.Monotonic, left: LoginFailuresAtOnce}
	f.filled = f.now()
	f.send = func(ctx context.Context, c *fsmpb.Command) {
		ctx, cancel := context.WithTimeout(ctx, s.config.RequestTimeout)
		defer cancel()
		if _, _, err := s.core.Submit(ctx, c); err != nil {
			s.logger.Warn(
				"failed log-ins are missing in the audit trail, because the log took no writes", "count",
				max(1, c.GetLoginFailed().Count), "error", err,
			)
		}
	}
	return f
}

// report tells of one failed log-in. user is "" when no account has the name.
func (f *loginFailures) report(user string, from netip.Addr, reason fsmpb.LoginFailed_Reason) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.allowLocked() {
		f.startLocked(&fsmpb.LoginFailed{User: user, Address: addressBytes(from), Reason: reason})
		return
	}
	f.unreported++
	if f.timer == nil {
		f.timer = time.AfterFunc(time.Second, f.reportRest)
	}
}

// startLocked sends a report and waits for nothing.
func (f *loginFailures) startLocked(c *fsmpb.LoginFailed) {
	send := func() { f.send(context.Background(), loginFailed(c)) }
	if f.closed {
		go send() // nobody waits for it any more
		return
	}
	f.sending.Go(send)
}

// allowLocked takes from what was saved up.
func (f *loginFailures) allowLocked() bool {
	now := f.now()
	f.left = min(LoginFailuresAtOnce, f.left+(now-f.filled).Seconds()*LoginFailuresPerSecond)
	f.filled = now
	if f.left < 1 {
		return false
	}
	f.left--
	return true
}

// reportRest reports those that were only counted: one entry a second, however many they are.
func (f *loginFailures) reportRest() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reportRestLocked()
}

func (f *loginFailures) reportRestLocked() {
	if f.timer != nil {
		f.timer.Stop()
	}
	if f.unreported > 0 {
		f.startLocked(&fsmpb.LoginFailed{Reason: fsmpb.LoginFailed_REASON_UNREPORTED, Count: f.unreported})
	}
	f.unreported, f.timer = 0, nil
}

// close reports the rest and waits until all reports have ended, at most until ctx does. The node calls it before it
// refuses writes.
func (f *loginFailures) close(ctx context.Context) {
	if f == nil {
		return
	}
	f.mu.Lock()
	f.reportRestLocked()
	f.closed = true
	f.mu.Unlock()
	ended := make(chan struct{})
	go func() {
		f.sending.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
	}
}

func loginFailed(c *fsmpb.LoginFailed) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_LoginFailed{LoginFailed: c}}
}

// whyRefused tells the audit trail what the caller is never told.
func (s *Service) whyRefused(user fsm.UserRecord, wrong bool) fsmpb.LoginFailed_Reason {
	switch {
	case wrong && user.PasswordHash == "" && len(s.config.Authenticators) > 0:
		return fsmpb.LoginFailed_REASON_DIRECTORY
	case !wrong:
		return fsmpb.LoginFailed_REASON_DISABLED
	case user.Name == "":
		return fsmpb.LoginFailed_REASON_UNKNOWN_USER
	case user.PasswordHash == "":
		return fsmpb.LoginFailed_REASON_NO_PASSWORD
	}
	return fsmpb.LoginFailed_REASON_PASSWORD
}
