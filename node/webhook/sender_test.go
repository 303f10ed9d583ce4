package webhook_test

import (
	"context"
	"crypto/x509"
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

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/node/webhook"
	"github.com/hydrastore/hydrastore/session"
)

// singleServer is the only server of its log.
type singleServer struct{ *nodetest.Server }

func (o singleServer) AcquireLease(
	ctx context.Context, name string, d time.Duration, note []byte,
) (bool, []byte, error) {
	return o.Services.AcquireLease(ctx, o.Log.NodeID(), name, d, note)
}

// receiver accepts some requests and rejects others.
type receiver struct {
	mu       sync.Mutex
	status   func(n int) int // the status for the n-th request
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
	status := r.status(len(r.requests))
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

// A rejected event is retried with the same id before any later one. A redirect is not an acknowledgement. The
// receiver has a private CA.
func TestSender_RetriesRejectedEvents(t *testing.T) {
	t.Parallel()
	server := nodetest.New(t, nodetest.Options{})
	admin := server.AddUser(t, "root", "correct horse battery staple", session.RoleAdmin)
	to := &receiver{status: func(n int) int {
		return []int{http.StatusFound, http.StatusInternalServerError, http.StatusNoContent}[min(n, 2)]
	}}
	listener, roots := httptest.NewTLSServer(to), x509.NewCertPool()
	t.Cleanup(listener.Close)
	roots.AddCert(listener.Certificate())
	sender := webhook.New(webhook.Config{
		URL: listener.URL, Secrets: [][]byte{make([]byte, 32)}, Logger: slog.New(slog.DiscardHandler),
		Events: []session.EventKind{session.EventSessionEnded}, RootCAs: roots,
	}, singleServer{server})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	run := func() { running.Go(func() { sender.Run(ctx) }) }
	run()
	loginAndLogout := func() string {
		t.Helper()
		issued, err := server.Services.Login(t.Context(), contract.Call{Key: admin},
			session.Login{User: "ada", Trusted: true})
		if err == nil {
			_, err = server.Services.Logout(t.Context(), contract.Call{Key: issued.Key})
		}
		if err != nil {
			t.Fatal(err)
		}
		return " session_ended logout " + issued.ID.String()
	}
	testutil.Eventually(t, "a follower", func() bool { // once subscribed, it misses nothing
		loginAndLogout()
		return len(to.got()) > 0
	})
	last := loginAndLogout()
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

	// The next sender resumes after the last delivered event.
	last = loginAndLogout()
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

// A server may die right after its first event. By then the log must record where its successor starts.
func TestSender_StoresStartBeforeFirstEvent(t *testing.T) {
	t.Parallel()
	server := nodetest.New(t, nodetest.Options{})
	admin := server.AddUser(t, "root", "correct horse battery staple", session.RoleAdmin)
	stored := make(chan string, 1)
	to := &receiver{status: func(n int) int {
		if n == 0 {
			_, note, err := singleServer{server}.AcquireLease(t.Context(), "webhook", time.Minute, nil)
			stored <- fmt.Sprint(string(note), err)
		}
		return http.StatusNoContent
	}}
	listener := httptest.NewServer(to)
	t.Cleanup(listener.Close)
	sender := webhook.New(webhook.Config{
		URL: listener.URL, Secrets: [][]byte{make([]byte, 32)}, Logger: slog.New(slog.DiscardHandler),
	}, singleServer{server})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { sender.Run(ctx) })
	testutil.Eventually(t, "the first event", func() bool {
		_, err := server.Services.Login(t.Context(), contract.Call{Key: admin}, session.Login{User: "ada", Trusted: true})
		if err != nil {
			t.Fatal(err)
		}
		return len(to.got()) > 0
	})
	if note := <-stored; !strings.Contains(note, ":") || !strings.HasSuffix(note, "<nil>") {
		t.Errorf("when the first event came the log knew %q, want a place", note)
	}
	stop()
	running.Wait()
}

func TestSender_ReportsLagOnlyDuringDelivery(t *testing.T) {
	t.Parallel()
	server := nodetest.New(t, nodetest.Options{})
	admin := server.AddUser(t, "root", "correct horse battery staple", session.RoleAdmin)
	slow, respond := context.WithCancel(t.Context())
	defer respond()
	listener := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-slow.Done() }))
	t.Cleanup(listener.Close)
	sender := webhook.New(webhook.Config{
		URL: listener.URL, Secrets: [][]byte{make([]byte, 32)}, Logger: slog.New(slog.DiscardHandler),
	}, singleServer{server})
	var running sync.WaitGroup
	running.Go(func() { sender.Run(t.Context()) })
	t.Cleanup(running.Wait)
	testutil.Eventually(t, "a lag", func() bool {
		_, err := server.Services.Login(t.Context(), contract.Call{Key: admin}, session.Login{User: "ada", Trusted: true})
		return err == nil && sender.Metrics().Lag > 0
	})
	respond()
	testutil.Eventually(t, "the end of the lag", func() bool { return sender.Metrics().Lag == 0 })
}

func TestValidateURL_RequiresHTTPSOrLoopback(t *testing.T) {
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
