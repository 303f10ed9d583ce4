package idp_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

func (f *fixture) verifyLogoutToken(ctx context.Context, token string) error {
	_, err := f.providers.VerifyLogoutToken(ctx, token, netip.MustParseAddr("192.0.2.1"))
	return err
}

// validLogoutToken returns a token that was issued at the nodes' time.
func (f *fixture) validLogoutToken() string {
	return f.provider.LogoutToken(map[string]any{"iat": f.config.Now().Unix(), "exp": nil})
}

// forgedLogoutToken returns a token with the signature of another.
func (f *fixture) forgedLogoutToken() string {
	token, other := strings.Split(f.validLogoutToken(), "."), strings.Split(f.validLogoutToken(), ".")
	return token[0] + "." + token[1] + "." + other[2]
}

// beforeResponseTo runs hook before each response of the provider at path.
func (f *fixture) beforeResponseTo(path string, hook func()) {
	f.provider.Change(func(b *idptest.Behaviour) {
		b.BeforeResponse = func(r *http.Request) {
			if r.URL.Path == path {
				hook()
			}
		}
	})
}

func TestLogoutToken_TakesTurnAfterEachFetch(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/.well-known/openid-configuration", "/keys"} {
		f := newFixture(t)
		var isFetched atomic.Bool
		f.beforeResponseTo(path, func() { isFetched.Store(true) })
		ctx := contract.WithTurns(t.Context(), func(context.Context) error {
			if isFetched.Swap(false) {
				return fairqueue.ErrOverloaded("requests")
			}
			return nil
		})
		if err := f.verifyLogoutToken(ctx, f.forgedLogoutToken()); !errors.Is(err, fairqueue.ErrShed) {
			t.Errorf("%s: got %v, want the error of the turn", path, err)
		}
	}
}

func TestLogoutToken_HoldsSlotOnlyForItsCheck(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	slots := fairqueue.NewSemaphore(1, "logout tokens")
	f.providers.SetLogoutTokenSlots(slots)
	f.must(f.verifyLogoutToken(t.Context(), f.validLogoutToken()))

	var isFetching atomic.Bool
	hanging, respond := context.WithCancel(t.Context())
	f.beforeResponseTo("/keys", func() {
		isFetching.Store(true)
		<-hanging.Done()
	})
	f.ahead.Add(int64(time.Minute))
	forged, verdict := f.forgedLogoutToken(), make(chan error, 1)
	go func() { verdict <- f.verifyLogoutToken(t.Context(), forged) }()
	testutil.Eventually(t, "the fetch for the forged token", isFetching.Load)
	f.must(f.verifyLogoutToken(t.Context(), f.validLogoutToken()))

	release, err := slots.AcquireAt(t.Context(), []string{"", "", ""})
	f.must(err)
	defer release()
	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := f.verifyLogoutToken(brief, f.validLogoutToken()); !errors.Is(err, fairqueue.ErrShed) {
		t.Errorf("without a free slot: got %v, want an overload", err)
	}
	respond()
	if err := <-verdict; session.CodeOf(err) != session.CodeInvalid { // unchanged keys need no second check
		t.Errorf("the forged token: got %v", err)
	}
}

func TestKeys_SurviveErrorPageUntilNextDiscovery(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.must(f.verifyLogoutToken(t.Context(), f.validLogoutToken()))
	f.setResponse("/keys", idptest.Response{Status: http.StatusOK, ContentType: "text/html", Body: "<h1>Maintenance"})
	f.ahead.Add(int64(time.Minute))
	if err := f.verifyLogoutToken(t.Context(), f.forgedLogoutToken()); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("a forged token: got %v", err)
	}
	f.must(f.verifyLogoutToken(t.Context(), f.validLogoutToken()))

	f.setResponse("/keys", idptest.Response{Status: http.StatusOK, Body: `{"keys":[]}`})
	f.ahead.Add(int64(time.Hour))
	if err := f.verifyLogoutToken(t.Context(), f.validLogoutToken()); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("with a withdrawn key: got %v", err)
	}
}

func TestKeys_RateLimitOfProviderIsTransient(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setResponse("/keys", idptest.Response{Status: http.StatusTooManyRequests})
	if err := f.verifyLogoutToken(t.Context(), f.validLogoutToken()); session.CodeOf(err) != session.CodeUnavailable {
		t.Errorf("got %v, want the keys to be unavailable", err)
	}
}

func TestKeys_FollowRedirect(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	moved := httptest.NewServer(http.RedirectHandler(f.provider.URL+"/keys", http.StatusFound))
	t.Cleanup(moved.Close)
	f.provider.Change(func(b *idptest.Behaviour) { b.Discovery = map[string]any{"jwks_uri": moved.URL} })
	f.browser().logIn()
}
