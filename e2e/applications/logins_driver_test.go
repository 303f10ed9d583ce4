//go:build integration

package applications_test

import (
	"cmp"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// The states of a browser, as the table shows them.
const (
	stateLoggedOut = "logged out"
	stateLoggedIn  = "**logged in**"
	noWrite        = "no write"
)

// deployment is a running loginStack whose connections to the store pass through a relay.
type deployment struct {
	loginStack
	t     *testing.T
	relay *relay
	// site serves all requests but the delayed one, which delayedSite serves.
	site, delayedSite *site
}

func (s loginStack) deploy(t *testing.T, storeURL string) *deployment {
	t.Helper()
	store, err := url.Parse(storeURL)
	if err != nil {
		t.Fatal(err)
	}
	d := &deployment{loginStack: s, t: t, relay: startRelay(t, store.Host)}
	store.Host = d.relay.address
	password, _ := store.User.Password()
	env := []string{"REDIS_URL=" + store.String(), "REDIS_PORT=" + store.Port(), "REDIS_PASSWORD=" + password}
	if s.backend != nil {
		env = append(env, "BACKEND="+d.serve(s.backend, nil).addresses[0])
	}
	d.site = d.serve(s.command, env)
	d.delayedSite = d.site
	if s.sharedConnection {
		d.delayedSite = d.serve(s.command, env)
	}
	return d
}

// serve starts a process and waits until it listens.
func (d *deployment) serve(launch launcher, env []string) *site {
	d.t.Helper()
	command, err := launch(d.t)
	testutil.RequireExternal(d.t, err)
	address := testutil.ReserveAddress(d.t)
	_, port, _ := strings.Cut(address, ":")
	command.Env = append(append(command.Environ(), env...), "PORT="+port, "TMPDIR="+d.t.TempDir())
	p := startProgram(d.t, command)
	for timeout := time.After(waitTimeout); ; {
		if connection, err := net.Dial("tcp", address); err == nil {
			connection.Close()
			return &site{addresses: []string{address}, header: d.header}
		}
		select {
		case <-p.ended:
			d.t.Fatalf("%s exited before it listened", command)
		case <-timeout:
			d.t.Fatalf("%s does not listen after %v", command, waitTimeout)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// launcher returns the command that starts a server, or an error that names a missing dependency.
type launcher func(t *testing.T) (*exec.Cmd, error)

var placeholder = regexp.MustCompile(`\$\w+`)

// follow sends requests, separated by " | ", and returns the last response. $NAME is the value of that form field or
// script variable in the previous response.
func (b *browser) follow(requests string) (last response) {
	for line := range strings.SplitSeq(requests, " | ") {
		last = b.send(placeholder.ReplaceAllStringFunc(line, func(name string) string {
			field := regexp.MustCompile(`\b` + name[1:] + `(?:"[^<>]*? value="|"?: ?["'])([^"']*)`)
			if found := field.FindStringSubmatch(last.body); found != nil {
				return url.QueryEscape(html.UnescapeString(strings.ReplaceAll(found[1], `\\`, `\`)))
			}
			return ""
		}))
	}
	return last
}

// state loads the page and returns stateLoggedIn, stateLoggedOut or the error.
func (d *deployment) state(b *browser) string {
	got := b.send(cmp.Or(d.page, "GET /"))
	switch {
	case strings.Contains(got.body, cmp.Or(d.marker, `"ann"`)) && got.status == http.StatusOK:
		return stateLoggedIn
	case got.status == http.StatusOK || got.status == http.StatusUnauthorized:
		return stateLoggedOut
	default:
		d.t.Logf("page: status %d\n%.1000s", got.status, got.body)
		return fmt.Sprint("HTTP ", got.status)
	}
}

func (d *deployment) logIn(b *browser) response {
	return b.follow(cmp.Or(d.login, "POST /login?user=ann "+annsForm))
}

func (d *deployment) mustLogIn(b *browser, when string) {
	d.t.Helper()
	last := d.logIn(b)
	if d.state(b) != stateLoggedIn {
		d.t.Fatalf("the login %s failed: status %d\n%.6000s", when, last.status, last.body)
	}
}

func (d *deployment) mustLogOut(b *browser) {
	d.t.Helper()
	last := b.follow(cmp.Or(d.logout, defaultLogout))
	if d.state(b) != stateLoggedOut {
		d.t.Fatalf("the logout failed: status %d\n%.6000s", last.status, last.body)
	}
}

// busyRequest writes the session if the application has such a request.
func (d *deployment) busyRequest() string { return cmp.Or(d.write, d.page, "GET /") }

// visit logs in, out and in again, and returns the logged-in browser.
func (d *deployment) visit() *browser {
	if d.setup != "" {
		b := d.site.browser(d.t)
		b.follow(d.setup)
		d.mustLogOut(b)
	}
	b := d.site.browser(d.t)
	if got := d.state(b); got != stateLoggedOut {
		d.t.Fatalf("a new browser: %s", got)
	}
	d.mustLogIn(b, "of a new browser")
	for range 3 {
		if got := b.send(d.busyRequest()); got.status != http.StatusOK || d.state(b) != stateLoggedIn {
			d.t.Fatalf("%s failed or ended the session: status %d\n%.2000s", d.busyRequest(), got.status, got.body)
		}
	}
	oldCookie := b.copy()
	d.mustLogOut(b)
	if got := d.state(oldCookie); got != stateLoggedOut {
		d.t.Fatalf("the old cookie after a logout: %s", got)
	}
	d.mustLogIn(b, "after a logout")
	return b
}

// staleWrite delays the session write of one request until b has logged out and another tab has loaded a page with
// the old cookie. It returns the state of the old cookie after that write.
func (d *deployment) staleWrite(b *browser) string {
	oldCookie, tab := b.copy(), b.copy()
	tab.site = d.delayedSite
	held, release := d.relay.holdNextWrite()
	defer release()
	send, done := tab.prepare(d.busyRequest()), make(chan response, 1)
	go func() { done <- send() }()
	select {
	case <-held:
	case got := <-done:
		if !d.readOnly {
			d.t.Fatalf("%s did not write: status %d", d.busyRequest(), got.status)
		}
		return noWrite
	}
	d.mustLogOut(b)
	d.state(oldCookie.copy())
	release()
	<-done
	return d.state(oldCookie)
}

// revokeResult counts rounds.
type revokeResult struct {
	survivors int // the user was still logged in
	lockouts  int // the same browser could not log in again
}

func (r *revokeResult) String() string {
	switch {
	case r == nil:
		return ""
	case r.lockouts > 0:
		return fmt.Sprintf("%d, **%d locked out**", r.survivors, r.lockouts)
	default:
		return fmt.Sprint(r.survivors)
	}
}

func (d *deployment) revokeUnderLoad(rounds int, revoke func()) *revokeResult {
	var r revokeResult
	b := d.site.browser(d.t)
	d.mustLogIn(b, "of a second browser")
	for range rounds {
		oldCookie := b.copy()
		d.whileTabsLoad(b, revoke)
		if d.state(b) == stateLoggedIn || d.state(oldCookie) == stateLoggedIn {
			r.survivors++
		} else {
			d.logIn(b)
			if d.state(b) == stateLoggedIn {
				continue
			}
			r.lockouts++
		}
		b = d.site.browser(d.t)
		d.mustLogIn(b, "of a new browser after a revoke")
	}
	return &r
}

// whileTabsLoad calls action while four tabs of b send requests without pause.
func (d *deployment) whileTabsLoad(b *browser, action func()) {
	var started, tabs sync.WaitGroup
	var stop atomic.Bool
	defer tabs.Wait()
	defer stop.Store(true)
	for range 4 {
		tab := *b // shares the cookies
		started.Add(1)
		tabs.Go(func() {
			tab.send(d.busyRequest())
			started.Done()
			for !stop.Load() {
				tab.send(d.busyRequest())
			}
		})
	}
	started.Wait()
	action()
}
