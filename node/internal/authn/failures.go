package authn

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
)

// failureReporter submits failed logins to the log for the audit log, without blocking requests.
type failureReporter struct {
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

// report records one failed login. user is "" if the name is unknown.
func (f *failureReporter) report(user string, from netip.Addr, reason fsmpb.LoginFailed_Reason) {
	f.submit(&fsmpb.LoginFailed{User: user, Address: core.EncodeAddress(from), Reason: reason})
}

// ReportFailure records a login that failed without a password check. It shares the rate limit of wrong passwords.
func (pw *Passwords) ReportFailure(c *fsmpb.LoginFailed) { pw.failures.submit(c) }

func (f *failureReporter) submit(c *fsmpb.LoginFailed) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.takeRateLimitTokenLocked() {
		f.sendAsyncLocked(c)
		return
	}
	f.unreported++
	if f.timer == nil {
		f.timer = time.AfterFunc(time.Second, f.reportRateLimitedCount)
	}
}

// sendAsyncLocked sends a report in the background.
func (f *failureReporter) sendAsyncLocked(c *fsmpb.LoginFailed) {
	send := func() { f.send(context.Background(), loginFailedCommand(c)) }
	if f.closed {
		go send() // close is already waiting
		return
	}
	f.sending.Go(send)
}

// takeRateLimitTokenLocked takes a token from the bucket.
func (f *failureReporter) takeRateLimitTokenLocked() bool {
	now := f.now()
	f.tokens = min(contract.LoginFailuresBurst, f.tokens+(now-f.refilledAt).Seconds()*contract.LoginFailuresPerSecond)
	f.refilledAt = now
	if f.tokens < 1 {
		return false
	}
	f.tokens--
	return true
}

// reportRateLimitedCount reports the rate-limited failures as one count, at most once per second.
func (f *failureReporter) reportRateLimitedCount() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reportRateLimitedCountLocked()
}

func (f *failureReporter) reportRateLimitedCountLocked() {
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
func (f *failureReporter) close(ctx context.Context) {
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

func newFailureReporter(log *core.Core, monotonic func() time.Duration, logger *slog.Logger) *failureReporter {
	f := &failureReporter{now: monotonic, tokens: contract.LoginFailuresBurst}
	f.refilledAt = f.now()
	f.send = func(ctx context.Context, c *fsmpb.Command) {
		ctx, cancel := log.WithTimeout(ctx)
		defer cancel()
		if _, _, err := log.Submit(ctx, c); err != nil {
			logger.Warn(
				"failed logins are missing from the audit log because the write failed", "count",
				max(1, c.GetLoginFailed().Count), "error", err,
			)
		}
	}
	return f
}

func loginFailedCommand(c *fsmpb.LoginFailed) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_LoginFailed{LoginFailed: c}}
}
