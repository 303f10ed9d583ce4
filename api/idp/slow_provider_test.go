//go:build integration

package idp_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
)

// With the default refresh timeout. The provider has replaced each refresh token 10 seconds before it responds.
func TestRevalidation_SlowProviderLosesNoSession(t *testing.T) {
	t.Parallel()
	const sessions, delay = 3, 10 * time.Second // those of one user are revalidated in turn
	f := newFixture(t)
	for range sessions {
		f.browser().logIn()
	}
	f.config.Timeout = delay - time.Second // of logins, and must not apply
	f.restart(func(*idp.LoginConfig) {})
	f.provider.Change(func(b *idptest.Behaviour) { b.AfterRefresh = func() { time.Sleep(delay) } })
	f.revalidateAfter(interval)
	f.wantSessions(sessions)

	f.provider.Change(func(b *idptest.Behaviour) { b.AfterRefresh = nil })
	f.revalidateAfter(interval) // fails for each token that was lost
	f.wantSessions(sessions)
	f.wantUnconfirmed(0)
	if got := f.provider.Refreshes(); got != 2*sessions {
		t.Errorf("got %d refreshes, want %d", got, 2*sessions)
	}
}

// With the default timeout.
func TestLogin_AtSlowProvider(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.config.Timeout = 0
	f.restart(func(*idp.LoginConfig) {})
	f.provider.Change(func(b *idptest.Behaviour) {
		b.BeforeResponse = func(r *http.Request) {
			if r.URL.Path == "/token" {
				time.Sleep(3500 * time.Millisecond)
			}
		}
	})
	f.browser().logIn()
}
