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
	User string // "" = nobody is logged in
	N    int    // changes
}

func (s session) String() string { return fmt.Sprintf("user %q with %d changes", s.User, s.N) }

var errNoRoute = errors.New("the application has no such route")

// browser keeps cookies as a real one does. Its requests go to the application's processes in turn, as through a
// load balancer.
type browser struct {
	t    *testing.T
	site *site
	http *http.Client
	last int // index of the process that answered last
}

// browser starts one without cookies.
func (s *site) browser(t *testing.T) *browser {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	// One connection for each request: net/http would repeat a request whose connection was lost.
	return &browser{t: t, site: s, http: &http.Client{
		Jar: jar, Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true},
	}}
}

// home is where cookies belong. They do not know about ports.
func home() *url.URL { return &url.URL{Scheme: "http", Host: "127.0.0.1", Path: "/"} }

func (b *browser) cookies() []*http.Cookie { return b.http.Jar.Cookies(home()) }

// copy returns another browser with the same cookies.
func (b *browser) copy() *browser {
	b.t.Helper()
	other := b.site.browser(b.t)
	other.last = b.last
	other.http.Jar.SetCookies(home(), b.cookies())
	return other
}

// next is the URL of path at the next process.
func (b *browser) next(path string) string {
	b.last = (b.last + 1) % len(b.site.addresses)
	return "http://" + b.site.addresses[b.last] + path
}

// ask makes one request.
func (b *browser) ask(method, address string) (status int, body []byte, err error) {
	request, err := http.NewRequestWithContext(b.t.Context(), method, address, nil)
	if err != nil {
		return 0, nil, err
	}
	answer, err := b.http.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer answer.Body.Close()
	body, err = io.ReadAll(answer.Body)
	return answer.StatusCode, body, err
}

// must ends the test unless the application answers with a session.
func (b *browser) must(method, path string) session {
	b.t.Helper()
	status, body, err := b.ask(method, b.next(path))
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

// logIn ends the test unless the user is logged in on the next page, too.
func (b *browser) logIn(user string) {
	b.t.Helper()
	if got := b.post("/login?user=" + user); got.User != user {
		b.t.Fatalf("log-in of %s: got %v", user, got)
	}
	if got := b.view(); got.User != user {
		b.t.Fatalf("the page after the log-in of %s: got %v", user, got)
	}
}

// slow starts a request that has read its session when slow returns. The request changes and saves the session when the
// test calls save, which returns when the browser has the answer. The application may refuse the late save.
func (b *browser) slow() (save func()) {
	b.t.Helper()
	file := filepath.Join(b.t.TempDir(), "go")
	address := b.next("/slow?file=" + url.QueryEscape(file))
	answered := make(chan string, 1)
	go func() {
		status, body, err := b.ask(http.MethodPost, address)
		answered <- fmt.Sprintf("status %d, %v\n%s", status, err, body)
	}()
	for deadline := time.Now().Add(patience); ; time.Sleep(2 * time.Millisecond) {
		if _, err := os.Stat(file + ".loaded"); err == nil {
			break
		}
		select {
		case answer := <-answered:
			b.t.Fatalf("the slow request did not wait: %s", answer)
		default:
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("the slow request has not read its session within %v", patience)
		}
	}
	return func() {
		b.t.Helper()
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			b.t.Fatal(err)
		}
		b.t.Logf("the late save: %s", <-answered)
	}
}

// count asks the application how many sessions there are.
func (s *site) count(t *testing.T) (int, error) {
	t.Helper()
	b := s.browser(t)
	status, body, err := b.ask(http.MethodGet, b.next("/list"))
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

// clear ends all sessions. It reports whether the application can.
func (s *site) clear(t *testing.T) bool {
	t.Helper()
	b := s.browser(t)
	status, body, err := b.ask(http.MethodPost, b.next("/clear"))
	if err != nil || status >= http.StatusBadRequest && status != http.StatusNotFound {
		t.Fatalf("clear: status %d, %v\n%s", status, err, body)
	}
	return status != http.StatusNotFound
}
