package webhook_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/node/webhook"
	"github.com/hydrastore/hydrastore/session"
)

// one is the only server of its log.
type one struct{ *nodetest.Server }

func (o one) Lease(ctx context.Context, name string, d time.Duration, note []byte) (bool, []byte, error) {
	return o.Service.Lease(ctx, o.Log.NodeID(), name, d, note)
}

// receiver takes some requests and refuses others.
type receiver struct {
	mu       sync.Mutex
	answer   func(n int) int // the status for the n-th request
	requests []string        // "id event cause session" of each
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	var body struct {
		Type string
		Data session.Event
	}
	text, err := io.ReadAll(q.Body)
	if err == nil {
		err = json.Unmarshal(text, &body)
	}
	if err != nil || q.Header.Get("Webhook-Signature") == "" || q.Header.Get("Webhook-Timestamp") == "" {
		http.Error(w, "not a webhook", http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	status := r.answer(len(r.requests))
	id := q.Header.Get("Webhook-Id")
	r.requests = append(r.requests, fmt.Sprint(id, " ", body.Type, " ", body.Data.Cause, " ", body.Data.Session))
	w.Header().Set("Location", "/elsewhere")
	w.WriteHeader(status)
}

func (r *receiver) got() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.requests)
}

// TestWhatIsNotTakenComesAgain with the same id, before anything else. A redirect is no acknowledgement.
func TestWhatIsNotTakenComesAgain(t *testing.T) {
	t.Parallel()
	server := nodetest.New(t, nodetest.Options{})
	admin := server.AddUser(t, "root", "correct horse battery staple", session.RoleAdmin)
	to := &receiver{answer: func(n int) int {
		return []int{http.StatusFound, http.StatusInternalServerError, http.StatusNoContent}[min(n, 2)]
	}}
	listener := httptest.NewServer(to)
	t.Cleanup(listener.Close)
	sender := webhook.New(webhook.Config{
		URL: listener.URL, Secrets: [][]byte{make([]byte, 32)}, Logger: slog.New(slog.DiscardHandler),
		Events: []session.EventKind{session.EventSessionEnded},
	}, one{server})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	run := func() { running.Go(func() { sender.Run(ctx) }) }
	run()
	comeAndGo := func() string {
		t.Helper()
		issued, err := server.Service.Login(t.Context(), session.Call{Key: admin}, session.Login{User: "ada", Vouched: true})
		if err == nil {
			_, err = server.Service.Logout(t.Context(), session.Call{Key: issued.Key})
		}
		if err != nil {
			t.Fatal(err)
		}
		return " session_ended logout " + issued.ID.String()
	}
	testutil.Eventually(t, "a follower", func() bool { // that has begun, and so misses nothing from here on
		comeAndGo()
		return len(to.got()) > 0
	})
	last := comeAndGo()
	testutil.Eventually(t, "the last event", func() bool {
		got := to.got()
		return strings.HasSuffix(got[len(got)-1], last) && sender.Metrics().Delivered+2 == uint64(len(got))
	})
	got := to.got()
	if got[0] != got[1] || got[1] != got[2] || !strings.Contains(got[0], " session_ended logout ") {
		t.Errorf("got %q", got)
	}
	if rest := got[2:]; len(slices.Compact(slices.Clone(rest))) != len(rest) {
		t.Errorf("what was taken came again: %q", rest)
	}
	if m := sender.Metrics(); m.Failed != 2 {
		t.Errorf("%d failures, want 2", m.Failed)
	}
	stop()
	running.Wait()

	// Who sends next goes on behind what the receiver has.
	last = comeAndGo()
	before := len(to.got())
	ctx, stop = context.WithCancel(t.Context())
	defer stop()
	run()
	testutil.Eventually(t, "the next event", func() bool { return len(to.got()) > before })
	if next := to.got()[before]; !strings.HasSuffix(next, last) {
		t.Errorf("got %q, want the end of%s", next, last)
	}
	stop()
	running.Wait()
}

// A server may die right after its first event. The log knows by then where the next one has to begin.
func TestTheBeginningIsNotedBeforeTheFirstEvent(t *testing.T) {
	t.Parallel()
	server := nodetest.New(t, nodetest.Options{})
	admin := server.AddUser(t, "root", "correct horse battery staple", session.RoleAdmin)
	noted := make(chan string, 1)
	to := &receiver{answer: func(n int) int {
		if n == 0 {
			_, note, err := one{server}.Lease(t.Context(), "webhook", time.Minute, nil)
			noted <- fmt.Sprint(string(note), err)
		}
		return http.StatusNoContent
	}}
	listener := httptest.NewServer(to)
	t.Cleanup(listener.Close)
	sender := webhook.New(webhook.Config{
		URL: listener.URL, Secrets: [][]byte{make([]byte, 32)}, Logger: slog.New(slog.DiscardHandler),
	}, one{server})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { sender.Run(ctx) })
	testutil.Eventually(t, "the first event", func() bool {
		_, err := server.Service.Login(t.Context(), session.Call{Key: admin}, session.Login{User: "ada", Vouched: true})
		if err != nil {
			t.Fatal(err)
		}
		return len(to.got()) > 0
	})
	if note := <-noted; !strings.Contains(note, ":") || !strings.HasSuffix(note, "<nil>") {
		t.Errorf("when the first event came the log knew %q, want a place", note)
	}
	stop()
	running.Wait()
}

func TestReceiversAreReachedSafelyOrNotAtAll(t *testing.T) {
	t.Parallel()
	for url, good := range map[string]bool{
		"https://example.org/hook": true, "http://localhost:80/x": true, "http://127.0.0.1/": true, "http://[::1]:8/": true,
		"http://example.org/": false, "ftp://example.org/": false, "example.org": false, "https://": false,
		"https://user:secret@example.org/": false, "http://localhost.example.org/": false,
	} {
		if err := webhook.ValidateURL(url); (err == nil) != good {
			t.Errorf("%s: %v", url, err)
		}
	}
}
