package servicetest_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// webhookReceiver records the events that it receives, in order and by id.
type webhookReceiver struct {
	mu     sync.Mutex
	ids    []string
	events map[string]session.Event
}

func (h *webhookReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Data session.Event }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ids = append(h.ids, r.Header.Get("Webhook-Id"))
	h.events[r.Header.Get("Webhook-Id")] = body.Data
}

// sessions returns the sessions reported as ended, in order and without duplicates.
func (h *webhookReceiver) sessions() (all []session.ID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range h.ids {
		if e := h.events[id]; e.Kind == session.EventSessionEnded && !slices.Contains(all, e.Session) {
			all = append(all, e.Session)
		}
	}
	return all
}

// Whichever server stops, the receiver gets every logout in order.
func TestWebhook_FailsOver(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]starter{"raft": raft(3), "store": inMemory} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			to := &webhookReceiver{events: map[string]session.Event{}}
			receiver := httptest.NewServer(to)
			t.Cleanup(receiver.Close)
			e := newEnv(t, start(t, func(c *node.Config) {
				c.Webhook.URL, c.Webhook.Secrets = receiver.URL, [][]byte{make([]byte, 32)}
			}))
			var want []session.ID
			comeAndGo := func() {
				t.Helper()
				issued, err := e.other.Login(t.Context(), e.admin, session.Login{User: "ada", Trusted: true})
				e.ok("log in", err)
				_, err = e.other.Logout(t.Context(), with(issued))
				e.ok("log out", err)
				want = append(want, issued.ID)
			}
			testutil.Eventually(t, "the first event", func() bool { // delivery is guaranteed only from then on
				want = nil
				comeAndGo()
				return len(to.sessions()) > 0
			})
			for range 5 {
				comeAndGo()
			}
			stopped := make(chan error, 1)
			go func() { stopped <- e.s.(*node.Node).Shutdown(context.WithoutCancel(t.Context())) }()
			for range 20 {
				comeAndGo()
			}
			e.ok("stop", <-stopped)
			comeAndGo()
			last := want[len(want)-1]
			testutil.Eventually(t, "the last logout", func() bool { return slices.Contains(to.sessions(), last) })
			got := to.sessions()
			if got = got[slices.Index(got, want[0]):]; !slices.Equal(got, want) {
				t.Errorf("got the ends of %d sessions, want %d in order:\n%v\n%v", len(got), len(want), got, want)
			}
		})
	}
}
