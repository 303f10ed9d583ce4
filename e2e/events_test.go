package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// The leader is killed repeatedly during logins and logouts while it serves a subscriber. The subscriber resumes on
// another node and receives every login and logout once, in order, with its cause. So does a webhook receiver that
// drops duplicates.
func TestEvents_SurviveFailovers(t *testing.T) {
	t.Parallel()
	kills := testutil.CountFromEnv(t, "HYDRASTORE_E2E_KILLS", 2, 10)
	announced := &eventRecorder{t: t}
	receiver := httptest.NewServer(announced)
	t.Cleanup(receiver.Close)
	secret := filepath.Join(t.TempDir(), "webhook.secret")
	if err := os.WriteFile(secret, []byte("whsec_"+strings.Repeat("a", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	c := startCluster(t, 3, func(_ int, settings fields) {
		settings["webhook"] = fields{"url": receiver.URL, "secret_file": secret}
	})
	admin := c.admin()
	key, err := session.ParseKey(admin)
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "a sender of webhooks", func() error { // earlier events are not sent
		c.must(0, http.StatusCreated, trustedLogin(admin, "early", nil))
		return announced.any()
	})
	received := &eventRecorder{t: t}
	received.begin(c.client(0, key)) // before the first event
	a := &sessionLedger{}
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	for range 4 {
		load.Go(func() { a.loginLogoutLoop(ctx, t, c.client(0, key)) })
	}
	for range kills {
		leader := c.leader(admin)
		events := c.client(leader, key).Subscribe(session.SubscribeOptions{After: received.last})
		received.read(events, 50)
		c.nodes[leader].sendKill()
		received.read(events, 50)
		events.Close()
		c.nodes[leader].awaitExit()
		c.nodes[leader].start()
		c.nodes[leader].awaitReady()
	}
	stop()
	load.Wait()
	events := c.client(0, key).Subscribe(session.SubscribeOptions{After: received.last})
	defer events.Close()
	for ended := a.sessions(); !received.has(ended); {
		received.read(events, 1)
	}
	testutil.Eventually(t, "the last webhook", func() error {
		if !announced.has(a.sessions()) {
			return errors.New("some sessions have not ended for the receiver")
		}
		return nil
	})
	for who, j := range map[string]*eventRecorder{"the follower": received, "the receiver": announced} {
		for _, id := range a.sessions() {
			if got := j.of[id]; !slices.Equal(got, []string{"login ", "session_ended logout"}) {
				t.Errorf("%s got of the session %s: %q", who, id, got)
			}
		}
		t.Logf("%s: %d kills, %d sessions, %d events, %d of them again", who, kills, len(a.sessions()), j.events,
			j.duplicates)
	}
}

// client returns a client that tries node i first.
func (c *cluster) client(i int, key session.Key) *client.Client {
	c.t.Helper()
	addresses := append(c.apis()[i:], c.apis()[:i]...)
	made, err := client.New(client.Config{Addresses: addresses, Key: key, Timeout: waitTimeout})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(made.Close)
	return made
}

// sessionLedger records the sessions whose login and logout were acknowledged.
type sessionLedger struct {
	mu    sync.Mutex
	ended []session.ID
}

func (a *sessionLedger) sessions() []session.ID {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.ended)
}

// loginLogoutLoop logs a user in and out until ctx is done.
func (a *sessionLedger) loginLogoutLoop(ctx context.Context, t *testing.T, c *client.Client) {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		issued, err := c.Login(t.Context(), session.Login{User: "ada", Trusted: true})
		if err == nil {
			_, err = c.Logout(t.Context(), client.As(issued.Key))
		}
		if err != nil {
			t.Errorf("log in and out: %v", err)
			return
		}
		a.mu.Lock()
		a.ended = append(a.ended, issued.ID)
		a.mu.Unlock()
	}
}

// eventRecorder records the events that a subscriber or webhook receiver gets.
type eventRecorder struct {
	t          *testing.T
	last       session.EventID
	mu         sync.Mutex
	events     int
	duplicates int // redelivered to the receiver
	of         map[session.ID][]string
	seen       map[session.EventID]bool
}

// begin records the current position in the event stream.
func (j *eventRecorder) begin(c *client.Client) {
	j.t.Helper()
	stream := c.Subscribe(session.SubscribeOptions{})
	defer stream.Close()
	ctx, cancel := context.WithTimeout(j.t.Context(), waitTimeout)
	defer cancel()
	batch, err := stream.Next(ctx)
	if err != nil || len(batch.Events) != 1 || batch.Events[0].Kind != session.EventReady {
		j.t.Fatalf("a stream begins with %+v, %v; want %s", batch, err, session.EventReady)
	}
	j.last = batch.Events[0].ID
}

// read receives n more session events.
func (j *eventRecorder) read(s session.EventStream, n int) {
	j.t.Helper()
	ctx, cancel := context.WithTimeout(j.t.Context(), waitTimeout)
	defer cancel()
	for n > 0 {
		batch, err := s.Next(ctx)
		if err != nil {
			j.t.Fatal(err)
		}
		for _, e := range batch.Events {
			j.last = e.ID
			if e.Kind == session.EventReady {
				continue
			}
			if e.Kind == session.EventReset || j.seen[e.ID] {
				j.t.Fatalf("got %+v; already received: %v", e, j.seen[e.ID])
			}
			j.record(e)
			n--
		}
	}
}

// ServeHTTP receives a webhook event.
func (j *eventRecorder) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var body struct{ Data session.Event }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return // truncated; it will be redelivered
	}
	if got := r.Header.Get("Webhook-Id"); got != string(body.Data.ID) {
		j.t.Errorf("got %+v with the id %s", body.Data, got)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.seen[body.Data.ID] {
		j.duplicates++
		return
	}
	j.record(body.Data)
}

// any returns an error until an event has been received.
func (j *eventRecorder) any() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.events == 0 {
		return errors.New("nothing has come")
	}
	return nil
}

func (j *eventRecorder) record(e session.Event) {
	if j.of == nil {
		j.of, j.seen = map[session.ID][]string{}, map[session.EventID]bool{}
	}
	j.seen[e.ID] = true
	j.events++
	if e.Kind != session.EventLoginRepeated { // a client retry of the same session
		j.of[e.Session] = append(j.of[e.Session], string(e.Kind)+" "+e.Cause)
	}
}

// has reports whether an end event was received for each session.
func (j *eventRecorder) has(ended []session.ID) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, id := range ended {
		if len(j.of[id]) < 2 {
			return false
		}
	}
	return true
}
