//go:build integration

package applications_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const defaultLogin, defaultLogout = "POST /login?user=%s", "POST /logout"

// loginAndLogout logs ann and bob in, and bob out. It returns ann's browser. login has a %s for the user.
func loginAndLogout(t *testing.T, s *site, login, logout string) *browser {
	t.Helper()
	ann, bob := s.browser(t), s.browser(t)
	ann.wantStatuses(fmt.Sprintf(login, "ann"), 200)
	bob.wantStatuses(fmt.Sprintf(login, "bob"), 200)
	bob.wantUser("bob")
	oldCookie := bob.copy()
	bob.wantStatuses(logout, 200)
	oldCookie.wantUser("")
	ann.wantUser("ann")
	return ann
}

// checkCache fills a cache entry, evicts it and fills it again. GET PATH?value=V stores V on a miss.
func checkCache(b *browser, path, evict string) {
	b.t.Helper()
	b.want("GET "+path+"?value=1", "1")
	b.want("GET "+path+"?value=2", "1")
	b.wantStatuses(evict, 200)
	b.want("GET "+path+"?value=3", "3")
	b.want("GET "+path+"?value=4", "3")
}

// checkAtomicLimit expects that exactly three of eight concurrent requests pass.
func checkAtomicLimit(b *browser, line string) {
	b.t.Helper()
	b.wantConcurrent(line, 200, 200, 200, 429, 429, 429, 429, 429)
}

func laravelScenario(t *testing.T, s *site) {
	b := loginAndLogout(t, s, defaultLogin, defaultLogout)
	b.wantStatuses("GET /limited", 200, 200, 200, 429, 429)
	checkAtomicLimit(b, "GET /limited-by-script")

	b.wantConcurrent("POST /change", 200, 200, 200, 200, 200, 200)
	b.want("GET /", `{"user":"ann","n":6}`)
	for range 2 {
		b.want("POST /lock/first", "true")
		b.want("POST /lock/second", "false")
		b.want("DELETE /lock/second", "false")
		b.want("DELETE /lock/first", "true")
	}

	checkCache(b, "/cache/price", "DELETE /cache/price")
	checkCache(b, "/tagged/books", "DELETE /tagged/books")

	work, worked := b.prepare("POST /work"), make(chan response, 1)
	go func() { worked <- work() }() // blocks on the empty queue
	b.want("POST /jobs/later?delay=3600", "queued")
	b.next("/") // skip the blocked process
	b.want("POST /jobs/first", "queued")
	if got, want := <-worked, (response{200, "first, attempt 1"}); got != want {
		t.Fatalf("blocked worker: got %v, want %v", got, want)
	}
	b.want("POST /jobs/retry", "queued")
	b.want("POST /jobs/last", "queued")
	b.want("GET /jobs", "3")
	b.want("POST /work", "retry, attempt 1")
	b.want("POST /work", "last, attempt 1")
	b.want("POST /work", "retry, attempt 2")
	b.want("GET /jobs", "1")
}

func allauthScenario(t *testing.T, s *site) {
	s.header = http.Header{"X-Forwarded-Host": {"127.0.0.1"}} // cache keys contain the host and port
	const login = "POST /accounts/login/ login=%s&password=correct-horse"
	b := loginAndLogout(t, s, login, "POST /accounts/logout/")

	guesser := s.browser(t)
	for range 3 {
		guesser.wantContains("POST /accounts/login/ login=bob&password=wrong", "are not correct")
	}
	guesser.wantContains(fmt.Sprintf(login, "bob"), "Too many failed login attempts")
	guesser.wantUser("")

	checkCache(b, "/cache/price-1", "DELETE /cache/price-*")
	b.wantConcurrent("POST /count", 200, 200, 200, 200, 200, 200)
	b.want("POST /count", "7")
	for range 2 {
		b.want("GET /large", strings.Repeat("1", 500_000)) // rendered once
	}
}

func railsScenario(t *testing.T, s *site) {
	b := loginAndLogout(t, s, defaultLogin, defaultLogout)
	b.wantStatuses("GET /limited", 200, 200, 200, 429, 429)
	for range 2 {
		b.wantStatuses("GET /guarded?probe=1", 403)
		b.wantStatuses("GET /guarded", 200)
		b.wantStatuses("GET /guarded?probe=1", 403)
		b.wantStatuses("GET /guarded", 403, 403)
		b.want("POST /unban", "ok")
	}

	b.want("POST /cache?price-2=7&stock=8", "ok")
	b.want("GET /cache/price-2?value=0", "7")
	checkCache(b, "/cache/price-1", "DELETE /cache/price-*")
	b.want("GET /cache/price-2?value=0", "0")
	b.want("GET /cache/stock?value=0", "8")
}

func flaskLimiterScenario(t *testing.T, s *site) {
	b := loginAndLogout(t, s, defaultLogin, defaultLogout)
	for _, strategy := range []string{"fixed-window", "moving-window", "sliding-window-counter"} {
		checkAtomicLimit(b, "GET /limited/"+strategy)
		b.want("POST /reset", "1")
		b.wantStatuses("GET /limited/"+strategy, 200, 200, 200, 429)
		b.want("POST /reset", "1")
	}
	checkAtomicLimit(b, "GET /limited/fixed-window") // leaves a counter, which must not be listed as a session
}

func springScenario(t *testing.T, s *site) {
	b := loginAndLogout(t, s, defaultLogin, defaultLogout)
	awaitEvents := func(want string) {
		t.Helper()
		for i := range s.addresses {
			testutil.Eventually(t, "the expected state", func() error { return b.pinned(i).compare("GET /events", want) })
		}
	}
	awaitEvents("SessionDeletedEvent bob")
	b.want("GET /sessions/bob", "0")

	second := s.browser(t)
	second.want("POST /timeout?seconds=1800", "ok") // creates an anonymous session, which the login renames
	second.logIn("ann")
	b.want("GET /sessions/ann", "2")
	s.browser(t).wantStatuses("POST /login?user=ann", 401) // maximumSessions

	idle := s.browser(t)
	idle.logIn("bob")
	idle.want("POST /timeout?seconds=1", "ok")
	awaitEvents("SessionDeletedEvent bob, SessionExpiredEvent bob")
	idle.wantUser("")
	b.want("GET /sessions/bob", "0")

	checkCache(b, "/cache/book", "DELETE /cache/book")
	checkCache(b, "/cache/pen", "DELETE /cache")
	b.want("GET /cache/book?value=5", "5")
}

func betterAuthScenario(t *testing.T, s *site) {
	s.header = http.Header{"Origin": {"http://shop.example"}, "X-Forwarded-For": {"192.0.2.1"}}
	const login = `POST /api/auth/sign-in/email {"email":"%s@example.com","password":"correct-horse"}`
	b := loginAndLogout(t, s, login, "POST /api/auth/sign-out {}")

	second := s.browser(t)
	second.wantStatuses(fmt.Sprintf(login, "ann"), 200)
	b.want("GET /sessions", "2")
	b.want("POST /api/auth/revoke-other-sessions {}", `{"status":true}`)
	second.wantUser("")
	b.want("GET /sessions", "1")

	// The logins have used three of seven attempts.
	second.wantConcurrent(fmt.Sprintf(login, "unknown"), 401, 401, 401, 401, 429, 429, 429, 429)
	second.wantStatuses(fmt.Sprintf(login, "bob"), 429)
}

func expressScenario(t *testing.T, s *site) {
	b := loginAndLogout(t, s, defaultLogin, defaultLogout)
	checkAtomicLimit(b, "GET /limited")
	b.want("POST /reset", "ok")
	checkAtomicLimit(b, "GET /limited")

	ann, bob := b.pinned(0), s.browser(t).pinned(1)
	bob.logIn("bob")
	annSocket, bobSocket := connectSocket(ann), connectSocket(bob)
	ann.want("GET /online", `["ann","bob"]`)
	bob.want("GET /online", `["ann","bob"]`)
	ann.want("POST "+annSocket+` 42["message","bob","ping"]`, "ok")
	bob.want("GET "+bobSocket, `42["message","ann","ping"]`)
	bob.want("POST "+bobSocket+` 42["message","ann","pong"]`, "ok")
	ann.want("GET "+annSocket, `42["message","bob","pong"]`)
}

// openSocket opens a socket.io transport by long polling and returns its path. Packets begin with their type:
// 0 = open, 40 = connect, 42 = event (https://socket.io/docs/v4/socket-io-protocol/).
func openSocket(b *browser) string {
	b.t.Helper()
	path := "/socket.io/?EIO=4&transport=polling"
	var open struct{ SID string }
	if err := json.Unmarshal([]byte(b.wantContains("GET "+path, `0{"sid"`)[1:]), &open); err != nil {
		b.t.Fatal(err)
	}
	return path + "&sid=" + open.SID
}

// connectSocket is openSocket, followed by a connect.
func connectSocket(b *browser) string {
	b.t.Helper()
	path := openSocket(b)
	b.want("POST "+path+" 40", "ok")
	b.wantContains("GET "+path, `40{"sid"`)
	return path
}

// pinned returns a browser with the same cookie jar that sends all requests to one process.
func (b *browser) pinned(process int) *browser {
	return &browser{t: b.t, http: b.http, site: &site{addresses: b.site.addresses[process : process+1]}}
}
