//go:build integration

package applications_test

import (
	"fmt"
	"testing"
)

// property is an expected session behaviour of any web application.
type property string

const (
	changesPersist            property = "a change stays for this browser alone"
	viewsCreateNoSession      property = "an anonymous page view creates no session"
	loginRenewsID             property = "a login renews the session id"
	logoutInvalidates         property = "the old cookie is invalid after logout"
	oldCookieLogsIn           property = "the next login works with the old cookie"
	staleWriteIsDropped       property = "a stale write does not undo a logout"
	staleWriteAfterView       property = "a stale write does not undo a logout after a page view"
	staleWriteSparesNextLogin property = "a stale write does not affect the next login"
	sessionsAreListed         property = "the application can count its sessions"
	allCanBeCleared           property = "the application can end all sessions"
	usersAreKnown             property = "an operator finds the sessions of a user and ends them"
)

// check tests one property. run returns nil if it holds, and fails the test if the application does not respond.
type check struct {
	property property
	run      func(t *testing.T, s *site) error
}

func checks() []check {
	return []check{
		{changesPersist, checkChanges},
		{viewsCreateNoSession, checkViews},
		{loginRenewsID, checkLogIn},
		{logoutInvalidates, checkLogOut},
		{oldCookieLogsIn, checkOldCookie},
		{staleWriteIsDropped, checkStaleWrite},
		{staleWriteAfterView, checkStaleWriteAfterView},
		{staleWriteSparesNextLogin, checkStaleWriteAfterLogin},
		{sessionsAreListed, checkList},
		{allCanBeCleared, checkClear},
		{usersAreKnown, checkUsers},
	}
}

var anonymous = session{} // no session, or one without a user or changes

func checkChanges(t *testing.T, s *site) error {
	first, second := s.browser(t), s.browser(t)
	for n := range 3 {
		if got, want := first.post("/change"), (session{N: n + 1}); got != want {
			return fmt.Errorf("change %d: got %v, want %v", n+1, got, want)
		}
		if got, want := first.view(), (session{N: n + 1}); got != want {
			return fmt.Errorf("the page after change %d: got %v, want %v", n+1, got, want)
		}
	}
	return second.expect("another browser", anonymous)
}

func checkViews(t *testing.T, s *site) error {
	b := s.browser(t)
	if err := b.expect("a new browser", anonymous); err != nil {
		return err
	}
	if cookies := b.cookies(); len(cookies) > 0 {
		return fmt.Errorf("the browser got a cookie: %v", cookies)
	}
	return nil
}

func checkLogIn(t *testing.T, s *site) error {
	b := s.browser(t)
	b.post("/change")
	before := b.copy() // as an attacker who planted this cookie
	b.logIn("ann")
	if got := before.view(); got.User != "" {
		return fmt.Errorf("the cookie from before the login opens the session of %s", got.User)
	}
	return nil
}

func checkLogOut(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	b.post("/change")
	old := b.copy()
	if got := b.post("/logout"); got != anonymous {
		return fmt.Errorf("logout: got %v, want %v", got, anonymous)
	}
	if err := b.expect("the browser", anonymous); err != nil {
		return err
	}
	return old.expect("the old cookie", anonymous)
}

func checkOldCookie(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	old := b.copy()
	b.post("/logout")
	old.logIn("bob")
	if got := old.post("/change"); got.User != "bob" {
		return fmt.Errorf("the first change after the login: got %v, want bob", got)
	}
	if got := old.view(); got.User != "bob" {
		return fmt.Errorf("the page after it: got %v, want bob", got)
	}
	return nil
}

func checkStaleWrite(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	old := b.copy()
	save := b.slow()
	b.post("/logout")
	save()
	return loggedOut(b, old)
}

func checkStaleWriteAfterView(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	old := b.copy()
	save := b.slow()
	b.post("/logout")
	if err := old.copy().expect("the old cookie before the stale write", anonymous); err != nil {
		return err
	}
	save()
	return loggedOut(b, old)
}

// loggedOut returns an error if any of the browsers sees a user.
func loggedOut(all ...*browser) error {
	for i, b := range all {
		if got := b.view(); got.User != "" {
			return fmt.Errorf("%s is logged in again (browser %d)", got.User, i+1)
		}
	}
	return nil
}

func checkStaleWriteAfterLogin(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	save := b.copy().slow() // the browser has moved on and never gets this response
	old := b.copy()
	b.post("/logout")
	old.logIn("bob")
	save()
	if got := old.view(); got.User != "bob" {
		return fmt.Errorf("bob's browser after ann's stale write: got %v", got)
	}
	return nil
}

func checkList(t *testing.T, s *site) error {
	before, err := s.count(t)
	if err != nil {
		return err
	}
	first, second := s.browser(t), s.browser(t)
	first.logIn("ann")
	second.logIn("bob")
	if got, err := s.count(t); err != nil || got != before+2 {
		return fmt.Errorf("sessions after two logins: got %d (%v), want %d", got, err, before+2)
	}
	return nil
}

func checkClear(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	if !s.clear(t) {
		return errNoRoute
	}
	return b.expect("the browser", anonymous)
}

func checkUsers(t *testing.T, s *site) error {
	first, second, other := s.browser(t), s.browser(t), s.browser(t)
	first.logIn("eve")
	second.logIn("eve")
	other.logIn("bob")
	if got := s.usersOf.count(t, "eve"); got != 2 {
		return fmt.Errorf("the operator sees %d sessions of eve, want 2", got)
	}
	s.usersOf.revoke(t, "eve")
	if err := loggedOut(first, second); err != nil {
		return err
	}
	if got := other.view(); got.User != "bob" {
		return fmt.Errorf("the other user's browser: got %v", got)
	}
	if s.keepsRevokedID { // the pair of id and user is banned
		first.post("/login?user=eve")
		s.browser(t).logIn("eve")
		return loggedOut(first)
	}
	first.logIn("eve") // with the cookie of a revoked session
	return nil
}
