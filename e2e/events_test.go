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

// TestFollowersHearEverythingThroughFailovers: each time the node is killed that leads and tells a follower of events,
// under log-ins and log-outs. The follower goes on at another node, and has every log-in and every log-out once, in
// order, with its cause. So has the receiver of a webhook, when it drops what comes again.
func TestFollowersHearEverythingThroughFailovers(t *testing.T) {
	t.Parallel()
	kills := testutil.CountFromEnv(t, "HYDRASTORE_E2E_KILLS", 3, 10)
	told := &journal{t: t}
	receiver := httptest.NewServer(told)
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
	testutil.Eventually(t, "a sender of webhooks", func() error { // what happens before there ever was one is not sent
		c.must(0, http.StatusCreated, vouch(admin, "early", nil))
		return told.any()
	})
	heard := &journal{t: t}
	heard.begin(c.client(0, key)) // before there is anything to be heard
	a := &account{}
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	for range 4 {
		load.Go(func() { a.comeAndGo(ctx, t, c.client(0, key)) })
	}
	for range kills {
		leader := c.leader(admin)
		events := c.client(leader, key).Follow(session.Follow{After: heard.last})
		heard.read(events, 50)
		c.nodes[leader].kill9()
		heard.read(events, 50)
		events.Close()
		c.nodes[leader].awaitExit()
		c.nodes[leader].start()
		c.nodes[leader].awaitReady()
	}
	stop()
	load.Wait()
	events := c.client(0, key).Follow(session.Follow{After: heard.last})
	defer events.Close()
	for ended := a.sessions(); !heard.has(ended); {
		heard.read(events, 1)
	}
	testutil.Eventually(t, "the last webhook", func() error {
		if !told.has(a.sessions()) {
			return errors.New("some sessions have not ended for the receiver")
		}
		return nil
	})
	for who, j := range map[string]*journal{"the follower": heard, "the receiver": told} {
		for _, id := range a.sessions() {
			if got := j.of[id]; !slices.Equal(got, []string{"login ", "session_ended logout"}) {
				t.Errorf("%s got of the session %s: %q", who, id, got)
			}
		}
		t.Logf("%s: %d kills, %d sessions, %d events, %d of them again", who, kills, len(a.sessions()), j.events, j.again)
	}
}

// client asks node i first.
func (c *cluster) client(i int, key session.Key) *client.Client {
	c.t.Helper()
	addresses := append(c.apis()[i:], c.apis()[:i]...)
	made, err := client.New(client.Config{Addresses: addresses, Key: key, Timeout: patience})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(made.Close)
	return made
}

// account has the sessions that were acknowledged, first when they began and then when they ended.
type account struct {
	mu    sync.Mutex
	ended []session.ID
}

func (a *account) sessions() []session.ID {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.ended)
}

// comeAndGo logs somebody in and out until ctx ends.
func (a *account) comeAndGo(ctx context.Context, t *testing.T, c *client.Client) {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		issued, err := c.Login(t.Context(), session.Login{User: "ada", Vouched: true})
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

// journal is what a follower has heard, or the receiver of a webhook.
type journal struct {
	t      *testing.T
	last   session.EventID
	mu     sync.Mutex
	events int
	again  int // that came to the receiver again
	of     map[session.ID][]string
	seen   map[session.EventID]bool
}

// begin notes where the log stands.
func (j *journal) begin(c *client.Client) {
	j.t.Helper()
	stream := c.Follow(session.Follow{})
	defer stream.Close()
	ctx, cancel := context.WithTimeout(j.t.Context(), patience)
	defer cancel()
	batch, err := stream.Next(ctx)
	if err != nil || len(batch.Events) != 1 || batch.Events[0].Kind != session.EventReady {
		j.t.Fatalf("a stream begins with %+v, %v; want %s", batch, err, session.EventReady)
	}
	j.last = batch.Events[0].ID
}

// read takes so many more events of sessions.
func (j *journal) read(s session.EventStream, n int) {
	j.t.Helper()
	ctx, cancel := context.WithTimeout(j.t.Context(), patience)
	defer cancel()
	for n > 0 {
		batch, err := s.Next(ctx)
		if err != nil {
			j.t.Fatal(err)
		}
		for _, e := range batch.Events {
			if j.last = e.ID; e.Kind == session.EventReady {
				continue
			}
			if e.Kind == session.EventReset || j.seen[e.ID] {
				j.t.Fatalf("got %+v; it was heard before: %v", e, j.seen[e.ID])
			}
			j.note(e)
			n--
		}
	}
}

// ServeHTTP takes a webhook's event.
func (j *journal) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var body struct{ Data session.Event }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return // it was cut off, and comes again
	}
	if got := r.Header.Get("Webhook-Id"); got != string(body.Data.ID) {
		j.t.Errorf("got %+v with the id %s", body.Data, got)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.seen[body.Data.ID] {
		j.again++
		return
	}
	j.note(body.Data)
}

// any returns an error until something was heard.
func (j *journal) any() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.events == 0 {
		return errors.New("nothing has come")
	}
	return nil
}

func (j *journal) note(e session.Event) {
	if j.of == nil {
		j.of, j.seen = map[session.ID][]string{}, map[session.EventID]bool{}
	}
	j.seen[e.ID] = true
	j.events++
	if e.Kind != session.EventLoginRepeated { // the client has asked again: the session is the same
		j.of[e.Session] = append(j.of[e.Session], string(e.Kind)+" "+e.Cause)
	}
}

// has reports whether the end of each session was heard.
func (j *journal) has(ended []session.ID) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, id := range ended {
		if len(j.of[id]) < 2 {
			return false
		}
	}
	return true
}
