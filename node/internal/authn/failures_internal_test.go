package authn

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// The reports need the log, which accepts nothing after the node has stopped.
func TestLoginFailures_CloseWaitsForReports(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		atOnce float64
		before time.Duration // from the last failure to the stop
	}{
		"reports of their own":        {contract.LoginFailuresBurst, 0},
		"counted":                     {0, 0},
		"counted, and on its way now": {0, time.Second + time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var reported atomic.Uint64
				f := &failureReporter{tokens: c.atOnce, now: func() time.Duration { return 0 }}
				f.send = func(_ context.Context, c *fsmpb.Command) {
					time.Sleep(time.Second) // a busy machine
					reported.Add(max(1, c.GetLoginFailed().Count))
				}
				const failures = 20
				for range failures {
					f.report("ada", netip.MustParseAddr("192.0.2.1"), fsmpb.LoginFailed_REASON_PASSWORD)
				}
				time.Sleep(c.before)
				f.close(t.Context())
				if got := reported.Load(); got != failures {
					t.Errorf("%d of %d failures were reported when the node stopped", got, failures)
				}
			})
		})
	}
}
