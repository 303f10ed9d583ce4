//go:build integration

package applications_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// session is what the application's page shows.
type session struct {
	User string // "" = not logged in
	N    int    // number of changes
}

func (s session) String() string { return fmt.Sprintf("user %q with %d changes", s.User, s.N) }

var errNoRoute = errors.New("the application has no such route")

// browser keeps cookies like a real browser. It sends requests to the application's processes in turn, like a load
// balancer.
type browser struct {
	t    *testing.T
	site *site
	http *http.Client
	last int // index of the last process used
}

// browser returns a new browser without cookies.
func (s *site) browser(t *testing.T) *browser {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	// One connection per request, because net/http would retry a request whose connection was lost.
	return &browser{t: t, site: s, http: &http.Client{
		Jar: jar, Timeout: waitTimeout, Transport: &http.Transport{DisableKeepAlives: true},
	}}
}

// cookieOrigin is the URL that cookies belong to. Cookies ignore ports.
func cookieOrigin() *url.URL { return &url.URL{Scheme: "http", Host: "127.0.0.1", Path: "/"} }

func (b *browser) cookies() []*http.Cookie { return b.http.Jar.Cookies(cookieOrigin()) }

// copy returns another browser with the same cookies.
func (b *browser) copy() *browser {
	b.t.Helper()
	other := b.site.browser(b.t)
	other.last = b.last
	other.http.Jar.SetCookies(cookieOrigin(), b.cookies())
	return other
}

// next returns the URL of path on the next process.
func (b *browser) next(path string) string {
	b.last = (b.last + 1) % len(b.site.addresses)
	return "http://" + b.site.addresses[b.last] + path
}

// request sends one request.
func (b *browser) request(method, address string) (status int, body []byte, err error) {
	request, err := http.NewRequestWithContext(b.t.Context(), method, address, nil)
	if err != nil {
		return 0, nil, err
	}
	reply, err := b.http.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer reply.Body.Close()
	body, err = io.ReadAll(reply.Body)
	return reply.StatusCode, body, err
}

// must fails the test unless the application responds with a session.
func (b *browser) must(method, path string) session {
	b.t.Helper()
	status, body, err := b.request(method, b.next(path))
	var got session
	if err == nil && status == http.StatusOK {
		err = json.Unmarshal(body, &got)
	}
	if err != nil || status != http.StatusOK {
		b.t.Fatalf("%s %s: status %d, %v\n%s", method, path, status, err, body)
	}
	return got
}

func (b *browser) view() session            { b.t.Helper(); return b.must(http.MethodGet, "/") }
func (b *browser) post(path string) session { b.t.Helper(); return b.must(http.MethodPost, path) }

func (b *browser) expect(who string, want session) error {
	b.t.Helper()
	if got := b.view(); got != want {
		return fmt.Errorf("%s: got %v, want %v", who, got, want)
	}
	return nil
}

// logIn logs the user in and checks that the next page shows the user.
func (b *browser) logIn(user string) {
	b.t.Helper()
	if got := b.post("/login?user=" + user); got.User != user {
		b.t.Fatalf("login of %s: got %v", user, got)
	}
	if got := b.view(); got.User != user {
		b.t.Fatalf("the page after the login of %s: got %v", user, got)
	}
}

// slow starts a request and returns once it has read its session. save lets the request modify and write the session,
// and waits for the response. The application may reject the stale write.
func (b *browser) slow() (save func()) {
	b.t.Helper()
	file := filepath.Join(b.t.TempDir(), "go")
	address := b.next("/slow?file=" + url.QueryEscape(file))
	responded := make(chan string, 1)
	go func() {
		status, body, err := b.request(http.MethodPost, address)
		responded <- fmt.Sprintf("status %d, %v\n%s", status, err, body)
	}()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(2 * time.Millisecond) {
		if _, err := os.Stat(file + ".loaded"); err == nil {
			break
		}
		select {
		case reply := <-responded:
			b.t.Fatalf("the slow request did not wait: %s", reply)
		default:
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("the slow request has not read its session within %v", waitTimeout)
		}
	}
	return func() {
		b.t.Helper()
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			b.t.Fatal(err)
		}
		b.t.Logf("the late save: %s", <-responded)
	}
}

// count returns the number of sessions that the application lists.
func (s *site) count(t *testing.T) (int, error) {
	t.Helper()
	b := s.browser(t)
	status, body, err := b.request(http.MethodGet, b.next("/list"))
	if err == nil && status == http.StatusNotFound {
		return 0, errNoRoute
	}
	var list struct{ Sessions *int }
	if err == nil {
		err = json.Unmarshal(body, &list)
	}
	if err != nil || status != http.StatusOK || list.Sessions == nil {
		t.Fatalf("list: status %d, %v\n%s", status, err, body)
	}
	return *list.Sessions, nil
}

// clear destroys all sessions and reports whether the application supports that.
func (s *site) clear(t *testing.T) bool {
	t.Helper()
	b := s.browser(t)
	status, body, err := b.request(http.MethodPost, b.next("/clear"))
	if err != nil || (status >= http.StatusBadRequest && status != http.StatusNotFound) {
		t.Fatalf("clear: status %d, %v\n%s", status, err, body)
	}
	return status != http.StatusNotFound
}
