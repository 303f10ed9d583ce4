package idp_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/idp/idptest"
)

// failureBurst is the number of failed redemptions after which a source is throttled.
const failureBurst = 64

// newFixtureWithStoppedClock has one node, whose wall clock moves only with fixture.ahead.
func newFixtureWithStoppedClock(t *testing.T) *fixture {
	f, start := newFixture(t), time.Now()
	f.config.Now = func() time.Time { return start.Add(time.Duration(f.ahead.Load())) }
	f.nodes = []http.Handler{f.newNode(f.config)}
	return f
}

func (f *fixture) browserAt(address string) *browser {
	b := f.browser()
	b.address = address + ":1"
	return b
}

func (b *browser) sendForgedCode() *httptest.ResponseRecorder {
	return b.get(site + sitePath + "?code=forged&state=" + b.start(sitePath, "").Get("state"))
}

func TestLogin_ForgedCodesAreThrottledAtTheirSource(t *testing.T) {
	t.Parallel()
	f := newFixtureWithStoppedClock(t)
	f.browserAt("10.0.0.1").logIn()
	var forged atomic.Int64
	f.provider.Change(func(b *idptest.Behaviour) {
		b.BeforeResponse = func(r *http.Request) {
			if r.FormValue("code") == "forged" {
				forged.Add(1)
			}
		}
	})
	for range failureBurst {
		f.browserAt("10.0.0.8").sendForgedCode()
	}
	f.want(f.browserAt("10.0.0.9").sendForgedCode(), http.StatusTooManyRequests, "Too many")
	if got := forged.Load(); got != failureBurst {
		t.Errorf("the provider got %d forged codes, want %d", got, failureBurst)
	}
	if log := f.log.String(); !strings.Contains(log, `source="subnet 10.0.0.0"`) {
		t.Errorf("the log does not name the source: %s", log)
	}
	f.browserAt("10.0.0.1").logIn()
	f.browserAt("10.0.1.1").logIn()
	f.ahead.Add(int64(2 * time.Second))
	f.browserAt("10.0.0.9").logIn()
}

// The test is not parallel, because another test's provider could take the closed port.
func TestLogin_OutageThrottlesNobody(t *testing.T) {
	respondWith := func(status int) func(*fixture) {
		return func(f *fixture) { f.setResponse("/token", idptest.Response{Status: status}) }
	}
	for name, tc := range map[string]struct {
		fail func(*fixture)
		want int
	}{
		"closed port":             {func(f *fixture) { f.provider.Stop() }, http.StatusServiceUnavailable},
		"status 503":              {respondWith(http.StatusServiceUnavailable), http.StatusServiceUnavailable},
		"status 500 is no outage": {respondWith(http.StatusInternalServerError), http.StatusTooManyRequests},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixtureWithStoppedClock(t)
			f.browser().logIn()
			tc.fail(f)
			for range failureBurst {
				f.browser().sendForgedCode()
			}
			f.want(f.browser().sendForgedCode(), tc.want, "")
		})
	}
}

func TestLogin_ValidCodesAreNotThrottled(t *testing.T) {
	t.Parallel()
	f := newFixtureWithStoppedClock(t)
	for range failureBurst + 2 {
		f.browser().logIn()
	}
}

// A provider finishes a request whose client has left. The node must wait for it, or it would send the next at once.
func TestLogin_RedemptionOutlastsItsBrowser(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	callback := b.provider.Authorize(b.start(sitePath, ""))
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	var continued atomic.Bool
	b.provider.Change(func(b *idptest.Behaviour) {
		b.BeforeResponse = func(r *http.Request) {
			switch r.URL.Path {
			case "/token":
				leave()
			case "/userinfo":
				continued.Store(true)
			}
		}
	})
	b.do(httptest.NewRequestWithContext(ctx, http.MethodGet, callback, nil))
	if ctx.Err() == nil || !continued.Load() {
		t.Errorf("the browser's request: %v; the node has awaited the tokens: %v", ctx.Err(), continued.Load())
	}
}
