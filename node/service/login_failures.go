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
	// LoginFailuresPerSecond and LoginFailuresBurst rate-limit the failed logins on this node that get their own log
	// entry, so that a flood of wrong passwords cannot fill the log. The rest are reported as one count.
	LoginFailuresPerSecond = 10
	LoginFailuresBurst     = 50
)

// loginFailureReporter submits failed logins to the log for the audit log, without blocking requests.
type loginFailureReporter struct {
	send func(context.Context, *fsmpb.Command) // waits for the outcome
	now  func() time.Duration                  // monotonic

	mu         sync.Mutex
	tokens     float64 // token bucket
	refilledAt time.Duration
	unreported uint64
	timer      *time.Timer    // set while unreported > 0
	closed     bool           // the node is stopping and waits for the pending reports
	sending    sync.WaitGroup // reports in flight
}

func newLoginFailureReporter(s *Service) *loginFailureReporter {
	f := &loginFailureReporter{now: s.config.Monotonic, tokens: LoginFailuresBurst}
	f.refilledAt = f.now()
	f.send = func(ctx context.Context, c *fsmpb.Command) {
		ctx, cancel := context.WithTimeout(ctx, s.config.RequestTimeout)
		defer cancel()
		if _, _, err := s.core.Submit(ctx, c); err != nil {
			s.logger.Warn(
				"failed logins are missing from the audit log because the write failed", "count",
				max(1, c.GetLoginFailed().Count), "error", err,
			)
		}
	}
	return f
}

// report records one failed login. user is "" if no such account exists.
func (f *loginFailureReporter) report(user string, from netip.Addr, reason fsmpb.LoginFailed_Reason) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.takeRateLimitTokenLocked() {
		f.sendAsyncLocked(&fsmpb.LoginFailed{User: user, Address: addressBytes(from), Reason: reason})
		return
	}
	f.unreported++
	if f.timer == nil {
		f.timer = time.AfterFunc(time.Second, f.reportRateLimitedCount)
	}
}

// sendAsyncLocked sends a report in the background.
func (f *loginFailureReporter) sendAsyncLocked(c *fsmpb.LoginFailed) {
	send := func() { f.send(context.Background(), loginFailedCommand(c)) }
	if f.closed {
		go send() // close is already waiting
		return
	}
	f.sending.Go(send)
}

// takeRateLimitTokenLocked takes a token from the bucket.
func (f *loginFailureReporter) takeRateLimitTokenLocked() bool {
	now := f.now()
	f.tokens = min(LoginFailuresBurst, f.tokens+(now-f.refilledAt).Seconds()*LoginFailuresPerSecond)
	f.refilledAt = now
	if f.tokens < 1 {
		return false
	}
	f.tokens--
	return true
}

// reportRateLimitedCount reports the rate-limited failures as one count, at most once per second.
func (f *loginFailureReporter) reportRateLimitedCount() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reportRateLimitedCountLocked()
}

func (f *loginFailureReporter) reportRateLimitedCountLocked() {
	if f.timer != nil {
		f.timer.Stop()
	}
	if f.unreported > 0 {
		f.sendAsyncLocked(&fsmpb.LoginFailed{Reason: fsmpb.LoginFailed_REASON_UNREPORTED, Count: f.unreported})
	}
	f.unreported, f.timer = 0, nil
}

// close reports the remaining failures and waits for all reports, or until ctx is done. The node calls it before it
// stops accepting writes.
func (f *loginFailureReporter) close(ctx context.Context) {
	if f == nil {
		return
	}
	f.mu.Lock()
	f.reportRateLimitedCountLocked()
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

func loginFailedCommand(c *fsmpb.LoginFailed) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_LoginFailed{LoginFailed: c}}
}

// loginFailureReason returns the reason for the audit log. The caller never sees it.
func (s *Service) loginFailureReason(user fsm.UserRecord, wrongPassword bool) fsmpb.LoginFailed_Reason {
	switch {
	case wrongPassword && user.PasswordHash == "" && len(s.config.Authenticators) > 0:
		return fsmpb.LoginFailed_REASON_DIRECTORY
	case !wrongPassword:
		return fsmpb.LoginFailed_REASON_DISABLED
	case user.Name == "":
		return fsmpb.LoginFailed_REASON_UNKNOWN_USER
	case user.PasswordHash == "":
		return fsmpb.LoginFailed_REASON_NO_PASSWORD
	}
	return fsmpb.LoginFailed_REASON_PASSWORD
}
