package idp_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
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
	for cause, change := range map[string]func(*idptest.Behaviour){
		"refused to confirm": func(b *idptest.Behaviour) { b.Disabled = true },
		"no longer allowed":  func(b *idptest.Behaviour) { delete(b.Claims, "groups") },
		"has another name":   func(b *idptest.Behaviour) { b.Claims["preferred_username"] = "bob" },
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			b := newFixture(t, func(c *idp.LoginConfig) { c.AllowedGroups = []string{"finance"} }).browser().logIn()
			b.provider.Change(change)
			b.revalidateAfter(interval)
			b.want(b.check(""), http.StatusUnauthorized, "")
			b.wantEvent("session_ended", cause)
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
	f.wantEvent("session_ended", "could not confirm")
	f.wantUnconfirmed(0)
}

func TestRevalidation_WithoutRefreshTokenSessionEnds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.provider.Change(func(b *idptest.Behaviour) { b.NoRefreshToken = true })
	b := f.browser().logIn()
	f.wantUnconfirmed(1)
	f.revalidateAfter(maxOutage/2 - time.Millisecond)
	b.want(b.check(""), http.StatusNoContent, "")
	f.revalidateAfter(maxOutage/2 + time.Millisecond)
	b.want(b.check(""), http.StatusUnauthorized, "")
}

func TestRevalidation_RunsOnOneNode(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.must(b.service.Log.Advance(interval))
	due, err := b.service.ClaimDueSessions(t.Context(), 1, nil)
	if err != nil || len(due) != 1 {
		t.Fatalf("got %v, %v", due, err)
	}
	if held, _, err := b.service.AcquireLease(t.Context(), "other", "revalidation", time.Minute, nil); held || err != nil {
		t.Errorf("another node holds the lease: %t, %v", held, err)
	}
}

func TestRevalidation_TellsRefusalFromOtherFailures(t *testing.T) {
	t.Parallel()
	withError := func(status int, code string) idptest.Response {
		return idptest.Response{Status: status, Body: `{"error":"` + code + `"}`}
	}
	gateway := func(status int) idptest.Response {
		return idptest.Response{Status: status, ContentType: "text/html", Body: "<h1>Blocked</h1>"}
	}
	const usedAtGitea = `{"error":"unauthorized_client","error_description":"token was already used"}`
	b := newFixture(t).browser()
	for name, c := range map[string]struct {
		path     string
		response idptest.Response
		refused  bool
	}{
		"invalid_request":      {"/token", withError(400, "invalid_request"), true},
		"interaction_required": {"/token", withError(400, "interaction_required"), true},
		"Gitea's used token":   {"/token", idptest.Response{Status: 400, Body: usedAtGitea}, true},
		"invalid_grant as 401": {"/token", withError(401, "invalid_grant"), true},
		"access_denied as 403": {"/token", withError(403, "access_denied"), true},
		"UserInfo 401":         {"/userinfo", idptest.Response{Status: 401}, true},
		"UserInfo 403":         {"/userinfo", withError(403, "access_denied"), true},

		"invalid_client":       {"/token", withError(400, "invalid_client"), false},
		"unauthorized_client":  {"/token", withError(400, "unauthorized_client"), false},
		"access_denied as 401": {"/token", withError(401, "access_denied"), false},
		"temporary":            {"/token", withError(400, "temporarily_unavailable"), false},
		"rate limit":           {"/token", withError(429, "too_many_requests"), false},
		"empty 400 for all":    {"/token", idptest.Response{Status: 400}, false},
		"gateway 400":          {"/token", gateway(400), false},
		"gateway 403":          {"/token", gateway(403), false},
		"gateway 404":          {"/token", gateway(404), false},
		"UserInfo gateway 403": {"/userinfo", gateway(403), false},
		"UserInfo gateway 200": {"/userinfo", gateway(200), false},
		"UserInfo 429":         {"/userinfo", idptest.Response{Status: 429}, false},
	} {
		b.logIn().setResponse(c.path, c.response)
		b.revalidateAfter(interval)
		if ended := b.service.SessionCount() == 0; ended != c.refused {
			t.Errorf("%s: the session has ended: %t", name, ended)
		}
		b.provider.Change(func(b *idptest.Behaviour) { b.Responses = nil })
		if !c.refused {
			b.wantUnconfirmed(1)
			b.revalidateAfter(interval)
			b.wantSessions(1)
			b.wantUnconfirmed(0)
		}
	}
}

func TestRevalidation_BareRejectionEndsSessionOnlyIfClientIsAccepted(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.provider.Change(func(b *idptest.Behaviour) { b.BareRefreshError, b.Secret = true, "another" })
	b.revalidateAfter(interval)
	b.wantSessions(1)
	b.wantUnconfirmed(1)
	b.provider.Change(func(b *idptest.Behaviour) { b.Secret, b.Disabled = idptest.ClientSecret, true })
	b.revalidateAfter(interval)
	b.wantSessions(0)
}

func TestRevalidation_PageForOneUserIsRefusal(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.provider.Change(func(b *idptest.Behaviour) { b.UserInfoPage = "<h1>This account is locked</h1>" })
	b.revalidateAfter(interval)
	b.wantSessions(0)
	b.wantEvent("session_ended", "refused to confirm")
}

// dropResponses makes the provider close the connection after it has processed a refresh.
func (f *fixture) dropResponses(drop bool) {
	f.provider.Change(func(b *idptest.Behaviour) {
		b.AfterRefresh = nil
		if drop {
			b.AfterRefresh = func() { panic(http.ErrAbortHandler) }
		}
	})
}

// revalidateLater is revalidateAfter with the nodes' own clocks advanced, too.
func (f *fixture) revalidateLater(d time.Duration) {
	f.Helper()
	f.ahead.Add(int64(d))
	f.revalidateAfter(d)
}

func TestRevalidation_LostResponseIsNoLogout(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.dropResponses(true)
	b.revalidateLater(interval)
	b.dropResponses(false)
	for range 4 {
		b.revalidateLater(interval)
	}
	b.want(b.check(""), http.StatusNoContent, "")
	b.wantUnconfirmed(1)
	if got := b.provider.Refreshes(); got != 2 {
		t.Errorf("the token was sent %d times, want 2: never again after its refusal", got)
	}
	b.revalidateAfter(maxOutage)
	b.wantEvent("session_ended", "could not confirm")
}

// A lost response cannot explain the refusal of a token that the provider does not replace.
func TestRevalidation_RefusalOfReusableTokenAlwaysCounts(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.provider.Change(func(b *idptest.Behaviour) { b.KeepRefreshToken = true })
	b.revalidateLater(interval)
	b.dropResponses(true)
	b.revalidateLater(interval)
	b.dropResponses(false)
	b.provider.Change(func(b *idptest.Behaviour) { b.Disabled = true })
	b.revalidateLater(interval)
	b.wantSessions(0)
}

// failingService is the service of a node that fails after its first write.
type failingService struct {
	idp.Service
	writes int
}

func (s *failingService) RecordRevalidation(ctx context.Context, r contract.Revalidation) (time.Time, error) {
	s.writes++
	if s.writes > 1 {
		return time.Time{}, errors.New("the node has failed")
	}
	return s.Service.RecordRevalidation(ctx, r)
}

func TestRevalidation_FailedNodeCausesNoLogout(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.must(b.service.Log.Advance(interval))
	b.providers.RevalidateDue(t.Context(), &failingService{Service: b.service})
	if b.revalidateAfter(idp.DefaultRefreshTimeout) != 0 {
		t.Error("another node sent the token while the first one could still be waiting")
	}
	b.revalidateAfter(3 * time.Minute)
	b.wantSessions(1)
	b.wantUnconfirmed(1)
}

func TestRevalidation_PausesWhileResponsesAreLost(t *testing.T) {
	t.Parallel()
	const sessions = 50
	f := newFixture(t)
	for range sessions {
		f.browser().logIn()
	}
	f.dropResponses(true)
	f.revalidateLater(interval)
	first := f.provider.Refreshes()
	f.revalidateLater(interval)
	f.revalidateLater(interval)
	if later := f.provider.Refreshes() - first; first != 1 || later == 0 || later > 2 {
		t.Errorf("got %d refreshes and then %d, want one and then single trials", first, later)
	}
	f.wantUnconfirmed(sessions)
	f.dropResponses(false)
	f.revalidateLater(2 * interval) // the trial
	f.revalidateLater(interval)
	f.wantSessions(sessions)
	if got := f.provider.Refreshes() - first; got < sessions {
		t.Errorf("got %d refreshes after the first, want one for each session", got)
	}
}

// logInAs logs in a user of the given name. The provider then reports that user in all responses.
func (f *fixture) logInAs(name string) {
	f.setClaim("sub", name)
	f.setClaim("preferred_username", name)
	f.browser().logIn()
}

// stalledService holds back the writes for one user, as a provider does that is slow for that user.
type stalledService struct {
	idp.Service
	user   string
	resume chan struct{}
	others atomic.Int64 // writes for other users
}

func (s *stalledService) RecordRevalidation(ctx context.Context, r contract.Revalidation) (time.Time, error) {
	if r.User == s.user {
		<-s.resume
	} else {
		s.others.Add(1)
	}
	return s.Service.RecordRevalidation(ctx, r)
}

func TestRevalidation_SlowUserDelaysNoOther(t *testing.T) {
	t.Parallel()
	const sessions, others, writesPerSession = 40, 40, 2 // each more than run at once
	f := newFixture(t)
	for range sessions {
		f.logInAs("slow")
	}
	for i := range others {
		f.logInAs(fmt.Sprint("user", i))
	}
	f.must(f.service.Log.Advance(interval))
	service := &stalledService{Service: f.service, user: "corp.slow", resume: make(chan struct{})}
	var pool sync.WaitGroup
	defer pool.Wait()
	defer close(service.resume)
	pool.Go(func() { f.providers.RevalidateDue(t.Context(), service) })
	testutil.Eventually(t, "the revalidation of all other users", func() bool {
		return service.others.Load() == others*writesPerSession
	})
}

func TestRevalidation_UsersDivideOneShareOfFullDisk(t *testing.T) {
	t.Parallel()
	const sessions, shareBytes = 40, 20 * contract.MaxUserInfoBytes // fewer than 20 revalidations, which also have tokens
	f := newFixture(t)
	for range sessions {
		f.logInAs("many")
	}
	f.must(f.service.Log.Advance(time.Second)) // the other user is due last
	f.logInAs("other")
	f.service.Log.LimitShares(shareBytes)
	f.must(f.service.Log.Advance(interval))

	claims := map[string]int{}
	for range sessions {
		due, _ := f.service.ClaimDueSessions(t.Context(), 1, nil)
		for _, s := range due {
			claims[s.User]++
		}
	}
	if many, other := claims["corp.many"], claims["corp.other"]; many < 1 || many > 10 || other < 1 || other > 5 {
		t.Errorf("got the claims %v, want up to half of the share for the first user, and a quarter for the other", claims)
	}
	if _, err := f.service.ClaimDueSessions(t.Context(), 1, nil); !errors.Is(err, contract.ErrNoSpace) {
		t.Errorf("got %v, want %v", err, contract.ErrNoSpace)
	}
	if n := f.revalidateAfter(0); n != 0 || f.provider.Refreshes() != 0 {
		t.Errorf("%d sessions were revalidated without space", n)
	}

	f.service.Log.LimitShares(0)
	if n := f.revalidateAfter(0); n != sessions+1 {
		t.Errorf("%d sessions were revalidated with space, want %d", n, sessions+1)
	}
}

func TestRevalidation_PausesForAllWhenSeveralUsersFail(t *testing.T) {
	t.Parallel()
	const users, untilPause = 50, 33 // 32 run at once, and one starts between the first two failures
	f := newFixture(t)
	for i := range users {
		f.logInAs(fmt.Sprint("user", i))
	}
	f.dropResponses(true)
	f.revalidateLater(interval)
	first := f.provider.Refreshes()
	f.revalidateLater(2 * interval)
	if later := f.provider.Refreshes() - first; first > untilPause || later == 0 || later > 2 {
		t.Errorf("got %d refreshes and then %d, want at most %d and then a trial for each circuit",
			first, later, untilPause)
	}
}

// Refreshes that time out would keep the slots that all providers share.
func TestRevalidation_PausesWhileUserInfoHangs(t *testing.T) {
	t.Parallel()
	const users, untilPause = 50, 33
	f := newFixture(t)
	for i := range users {
		f.logInAs(fmt.Sprint("user", i))
	}
	f.config.RefreshTimeout = time.Second
	f.restart(func(*idp.LoginConfig) {})
	f.provider.Change(func(b *idptest.Behaviour) {
		b.NoIDTokenRefresh = true // it would name the last user
		b.BeforeResponse = func(r *http.Request) {
			if r.URL.Path == "/userinfo" {
				<-r.Context().Done()
			}
		}
	})
	f.revalidateLater(interval)
	f.wantUnconfirmed(users)
	if got := f.provider.Refreshes(); got > untilPause {
		t.Errorf("got %d refreshes, want at most %d", got, untilPause)
	}
}

func TestRevalidation_NodeYieldsOnlyAfterOwnFailure(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	b.must(b.service.Log.AddMember(t.Context(), "192.0.2.1:8701"))
	b.setFailingPath("/userinfo")
	b.revalidateAfter(interval)
	b.setFailingPath("")
	for round, want := range []int{0, 1, 1} {
		if got := b.revalidateAfter(interval); got != want {
			t.Errorf("round %d after the failure: got %d revalidations, want %d", round, got, want)
		}
	}
}

func TestRevalidation_FailuresOfOneUserDoNotPauseOthers(t *testing.T) {
	t.Parallel()
	const sessionsOfFirst = 40
	f := newFixture(t)
	for range sessionsOfFirst {
		f.logInAs("first")
	}
	f.revalidateAfter(interval / 2)
	f.logInAs("second")
	f.dropResponses(true)
	f.revalidateAfter(interval * 3 / 4)
	f.dropResponses(false)
	f.revalidateAfter(interval / 2) // the nodes' own clocks stand still, so no trial is due
	f.wantUnconfirmed(sessionsOfFirst)
}

func TestRevalidation_KeepsClaimsOfAbsentIDToken(t *testing.T) {
	t.Parallel()
	abridged := map[string]any{"groups": nil, "email": nil, "email_verified": nil, "preferred_username": nil}
	for name, change := range map[string]func(*idptest.Behaviour){
		"no ID token":       func(b *idptest.Behaviour) { b.NoIDTokenRefresh = true },
		"abridged ID token": func(b *idptest.Behaviour) { b.IDTokenClaims = abridged },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, func(c *idp.LoginConfig) { c.AllowedGroups = []string{"finance"} })
			f.provider.Change(func(b *idptest.Behaviour) { b.UserInfoClaims = abridged })
			b := f.browser().logIn()
			f.provider.Change(change)
			f.revalidateAfter(interval)
			f.revalidateAfter(interval)
			b.wantHeaders("corp.ann", "finance", "ann@example.org")
			f.wantUnconfirmed(0)
		})
	}
}

func TestRevalidation_SurvivesNewClientSecret(t *testing.T) {
	t.Parallel()
	const next = "the-next-client-secret"
	b := newFixture(t).browser().logIn()
	b.provider.Change(func(b *idptest.Behaviour) { b.Secret = next })
	b.revalidateAfter(interval)
	b.wantUnconfirmed(1)
	b.restart(func(c *idp.LoginConfig) {
		c.PreviousClientSecrets = []func() string{c.ClientSecret}
		c.ClientSecret = func() string { return next }
	})
	b.revalidateAfter(interval)
	b.wantUnconfirmed(0)
	b.restart(func(c *idp.LoginConfig) { c.PreviousClientSecrets = nil })
	b.revalidateAfter(interval)
	b.wantUnconfirmed(0)
	b.wantSessions(1)
}

func TestRevalidation_SharesOneTokenPerUser(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *idp.LoginConfig) { c.RefreshTokenPerUser = true })
	f.provider.Change(func(b *idptest.Behaviour) { b.OneRefreshToken = true })
	f.setClaim("groups", []string{"operators"})
	laptop, phone := f.browser().logIn(), f.browser().logIn()
	f.want(laptop.check("role=admin"), http.StatusNoContent, "")
	f.setClaim("groups", []string{"finance"})
	tablet := f.browser().logIn() // postpones the others, so it must confirm them
	f.want(laptop.check("role=admin"), http.StatusForbidden, "")
	f.revalidateAfter(interval)
	f.want(tablet.post("/.hydrastore/logout", ""), http.StatusOK, "You are logged out")
	f.setClaim("groups", []string{"hr"})
	f.revalidateAfter(interval)
	laptop.wantHeaders("corp.ann", "hr", "ann@example.org")
	phone.wantHeaders("corp.ann", "hr", "ann@example.org")
	if got := f.provider.Refreshes(); got != 2 {
		t.Errorf("got %d refreshes, want one per interval", got)
	}
	f.provider.Change(func(b *idptest.Behaviour) { b.Disabled = true })
	f.revalidateAfter(interval)
	f.wantSessions(0)
}

func TestRevalidation_ResultOutlastsOverload(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser().logIn()
	var results atomic.Int64
	b.service.Log.ShedCommands(func(c *fsmpb.Command) bool {
		return c.GetRevalidateSession().GetClaims() != nil && results.Add(1) <= 4
	})
	b.revalidateAfter(interval)
	b.revalidateAfter(3 * time.Minute) // needs the token of the first result
	b.wantSessions(1)
	b.wantUnconfirmed(0)
}
