//go:build integration

package applications_test

import (
	"fmt"
	"testing"
)

// promise is what people expect of the sessions of any web application.
type promise string

const (
	changesStay       promise = "a change stays for this browser alone"
	viewsMakeNothing  promise = "a visitor who only looks gets no session"
	logInRenews       promise = "a log-in gives the session a new id"
	logOutEnds        promise = "the old cookie opens nothing after a log-out"
	oldCookieLogsIn   promise = "the next log-in works with the old cookie"
	lateSaveIsLost    promise = "a late save does not undo a log-out"
	lateSaveAfterView promise = "a late save does not undo a log-out after a page view"
	lateSaveSparesNew promise = "a late save does not change who logged in next"
	sessionsAreListed promise = "the application can count its sessions"
	allCanBeEnded     promise = "the application can end all sessions"
	usersAreKnown     promise = "an operator finds the sessions of a user and ends them"
)

// check finds out whether an application keeps a promise. run returns what was wrong, and nil when the promise was
// kept. It ends the test when the application does not answer.
type check struct {
	promise promise
	run     func(t *testing.T, s *site) error
}

func checks() []check {
	return []check{
		{changesStay, checkChanges},
		{viewsMakeNothing, checkViews},
		{logInRenews, checkLogIn},
		{logOutEnds, checkLogOut},
		{oldCookieLogsIn, checkOldCookie},
		{lateSaveIsLost, checkLateSave},
		{lateSaveAfterView, checkLateSaveAfterView},
		{lateSaveSparesNew, checkLateSaveAfterLogIn},
		{sessionsAreListed, checkList},
		{allCanBeEnded, checkClear},
		{usersAreKnown, checkUsers},
	}
}

var nobody = session{} // what a browser sees that has no session, or one without user and changes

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
	return second.expect("another browser", nobody)
}

func checkViews(t *testing.T, s *site) error {
	b := s.browser(t)
	if err := b.expect("a new browser", nobody); err != nil {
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
	before := b.copy() // as of somebody who gave the user this cookie
	b.logIn("ann")
	if got := before.view(); got.User != "" {
		return fmt.Errorf("the cookie from before the log-in opens the session of %s", got.User)
	}
	return nil
}

func checkLogOut(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	b.post("/change")
	old := b.copy()
	if got := b.post("/logout"); got != nobody {
		return fmt.Errorf("the log-out: got %v, want %v", got, nobody)
	}
	if err := b.expect("the browser", nobody); err != nil {
		return err
	}
	return old.expect("the old cookie", nobody)
}

func checkOldCookie(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	old := b.copy()
	b.post("/logout")
	old.logIn("bob")
	if got := old.post("/change"); got.User != "bob" {
		return fmt.Errorf("the first change after the log-in: got %v, want bob", got)
	}
	if got := old.view(); got.User != "bob" {
		return fmt.Errorf("the page after it: got %v, want bob", got)
	}
	return nil
}

func checkLateSave(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	old := b.copy()
	save := b.slow()
	b.post("/logout")
	save()
	return loggedOut(b, old)
}

func checkLateSaveAfterView(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	old := b.copy()
	save := b.slow()
	b.post("/logout")
	if err := old.copy().expect("the old cookie before the late save", nobody); err != nil {
		return err
	}
	save()
	return loggedOut(b, old)
}

// loggedOut says which of the browsers sees a user.
func loggedOut(all ...*browser) error {
	for i, b := range all {
		if got := b.view(); got.User != "" {
			return fmt.Errorf("%s is logged in again (browser %d)", got.User, i+1)
		}
	}
	return nil
}

func checkLateSaveAfterLogIn(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	save := b.copy().slow() // its answer never reaches the browser, which has gone on to the log-out
	old := b.copy()
	b.post("/logout")
	old.logIn("bob")
	save()
	if got := old.view(); got.User != "bob" {
		return fmt.Errorf("bob's browser after ann's late save: got %v", got)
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
		return fmt.Errorf("sessions after two log-ins: got %d (%v), want %d", got, err, before+2)
	}
	return nil
}

func checkClear(t *testing.T, s *site) error {
	b := s.browser(t)
	b.logIn("ann")
	if !s.clear(t) {
		return errNoRoute
	}
	return b.expect("the browser", nobody)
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
	first.logIn("eve") // with the cookie of a session that the operator has ended
	return nil
}
