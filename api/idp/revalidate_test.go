package idp_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/contract"
)

func TestRevalidation_RefreshesGroupsAndGainsNoRole(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.setClaim("groups", []string{"hr", "operators"})
	if n := b.revalidateAfter(interval - time.Millisecond); n != 0 {
		t.Errorf("%d sessions were revalidated early", n)
	}
	b.revalidateAfter(time.Millisecond)
	b.wantHeaders("corp.ann", "hr,operators", "ann@example.org")
	b.want(b.check("role=admin"), http.StatusForbidden, "")
	for range maxOutage / interval { // each time with the previous refresh token
		b.revalidateAfter(interval)
	}
	b.want(b.check("group=hr"), http.StatusNoContent, "")
}

func TestRevalidation_IsNoUseOfSession(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	for range 2 * contract.DefaultPolicy().IdleTimeout / (5 * time.Minute) {
		b.revalidateAfter(5 * time.Minute)
	}
	b.wantSessions(0)
}

func TestRevalidation_RevokesRejectedUser(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*idptest.Behaviour){
		"disabled":    func(b *idptest.Behaviour) { b.Disabled = true },
		"not allowed": func(b *idptest.Behaviour) { b.Claims["groups"] = []string{"hr"} },
		"renamed":     func(b *idptest.Behaviour) { b.Claims["preferred_username"] = "bob" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newFixture(t, func(c *idp.LoginConfig) { c.AllowedGroups = []string{"finance"} }).browser().logIn()
			b.provider.Change(change)
			b.revalidateAfter(interval)
			b.want(b.check(""), http.StatusUnauthorized, "")
		})
	}
}

// The provider has replaced the refresh token before its UserInfo endpoint fails.
func TestRevalidation_SurvivesShortOutage(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	for _, path := range []string{"/", "/userinfo", ""} {
		b.setFailingPath(path)
		b.revalidateAfter(maxOutage / 8)
		b.wantHeaders("corp.ann", "finance", "ann@example.org")
	}
	b.revalidateAfter(maxOutage/2 - time.Second)
	b.revalidateAfter(maxOutage/2 - time.Second)
	b.wantSessions(1)
}

func TestRevalidation_LongOutageEndsSessionsGradually(t *testing.T) {
	t.Parallel()
	const sessions = 40 // that all end in the same quarter has the probability 2^-39
	f := newFixture(t)
	for range sessions {
		f.browser().logIn()
	}
	f.setFailingPath("/")
	f.revalidateAfter(maxOutage/2 - time.Millisecond)
	f.wantSessions(sessions)
	f.revalidateAfter(maxOutage / 4)
	if left := f.service.SessionCount(); left == 0 || left == sessions {
		t.Errorf("%d of %d sessions are left", left, sessions)
	}
	f.must(f.service.Log.Advance(maxOutage/4 + time.Millisecond)) // also if no node revalidates
	f.wantSessions(0)
}

func TestRevalidation_WithoutRefreshTokenSessionEnds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.provider.Change(func(b *idptest.Behaviour) { b.NoRefreshToken = true })
	b := f.browser().logIn()
	f.revalidateAfter(maxOutage/2 - time.Millisecond)
	b.want(b.check(""), http.StatusNoContent, "")
	f.revalidateAfter(maxOutage/2 + time.Millisecond)
	b.want(b.check(""), http.StatusUnauthorized, "")
}

func TestRevalidation_RunsOnOneNode(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.must(b.service.Log.Advance(interval))
	due, err := b.service.ClaimDueSessions(t.Context(), 1)
	if err != nil || len(due) != 1 {
		t.Fatalf("got %v, %v", due, err)
	}
	if held, _, err := b.service.AcquireLease(t.Context(), "other", "revalidation", time.Minute, nil); held || err != nil {
		t.Errorf("another node holds the lease: %t, %v", held, err)
	}
}
