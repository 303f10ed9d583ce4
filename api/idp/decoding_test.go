package idp_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// holdLargeDecodingSlot reduces the fixture to one node, and takes its only slot for the largest responses.
func (f *fixture) holdLargeDecodingSlot() (release func()) {
	f.nodes = f.nodes[1:]
	slots := fairqueue.NewSemaphore(2, "responses")
	f.providers.SetDecodingSlots(slots)
	release, err := slots.Acquire(f.Context(), "large")
	f.must(err)
	return release
}

func TestLogin_LargeResponsesWaitForOwnSlots(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	release := f.holdLargeDecodingSlot()
	f.setClaim("padding", strings.Repeat("x", 20_000))
	f.browser().logIn()
	release()
	f.setClaim("padding", strings.Repeat("x", 70_000))
	f.browser().logIn()
	f.browser().logIn() // the first one has released the slot

	f.config.Timeout = time.Second
	f.restart(func(*idp.LoginConfig) {})
	f.holdLargeDecodingSlot()
	f.want(f.browser().tryLogIn(sitePath), http.StatusServiceUnavailable, "")
}

func TestRevalidation_ReleasesDecodingSlot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	release := f.holdLargeDecodingSlot()
	release()
	f.setClaim("padding", strings.Repeat("x", 70_000))
	f.browser().logIn()
	if got := f.revalidateAfter(interval); got != 1 {
		t.Errorf("got %d revalidations, want 1", got)
	}
	f.wantUnconfirmed(0)
	f.browser().logIn()
}
