package servicetest_test

import (
	"fmt"
	"reflect"

	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// told reads a stream until an event of a kind comes, which is left out. The present state comes first, as a set.
func (e *env) told(s session.EventStream, until session.EventKind) (all []session.Event) {
	e.Helper()
	for {
		batch, err := s.Next(e.Context())
		e.ok("follow", err)
		for i, event := range batch.Events {
			if event.Kind == until {
				if i != len(batch.Events)-1 {
					e.Errorf("%d events follow %s at once", len(batch.Events)-i-1, until)
				}
				return all
			}
			all = append(all, event)
		}
	}
}

func (e *env) follow(s nodetest.Service, c session.Call, f session.Follow) session.EventStream {
	e.Helper()
	stream, err := s.Follow(e.Context(), c, f)
	e.ok("follow", err)
	e.Cleanup(stream.Close)
	return stream
}

// Every follower hears the same of each change, at whichever server it was made, and goes on at another one.
func followEvents(e *env) {
	e.user("ada")
	e.user("bob")
	first, left := e.login("ada"), e.login("bob")
	at := e.follow(e.s, e.admin, session.Follow{State: true})
	state := map[session.ID]string{}
	for _, s := range e.told(at, session.EventReady) {
		if s.Kind == session.EventSession {
			state[s.Session] = s.User
		}
	}
	if want := (map[session.ID]string{first.ID: "ada", left.ID: "bob"}); state[first.ID] != "ada" ||
		state[left.ID] != "bob" || len(state) != len(want)+1 { // and the admin's own
		e.Errorf("the present state: got %v, want %v", state, want)
	}

	second, err := e.other.Login(
		e.Context(), session.Call{Address: home}, session.Login{User: "ada", Password: password("ada")},
	)
	e.ok("log in", err)
	rotated := e.rotate("ada", second)
	_, err = e.other.Logout(e.Context(), with(first))
	e.ok("log out", err)
	_, err = e.s.RevokeSession(e.Context(), e.admin, rotated.ID)
	e.ok("revoke", err)
	_, err = e.other.UpdateUser(e.Context(), e.admin, "bob", session.UserChange{Disabled: ptr(true)})
	e.ok("disable", err)
	_, err = e.s.Login(e.Context(), e.admin, session.Login{User: "last", Vouched: true})
	e.ok("log in", err)

	want := []string{
		"login ada " + second.ID.String() + " ", "key_rotated ada " + second.ID.String() + " ",
		"session_ended ada " + first.ID.String() + " logout", "session_ended ada " + second.ID.String() + " revoked",
		"user_changed bob " + session.ID{}.String() + " ", "session_ended bob " + left.ID.String() + " user",
	}
	var all []session.Event
	for len(all) < len(want)+1 {
		batch, err := at.Next(e.Context())
		e.ok("follow", err)
		all = append(all, batch.Events...)
	}
	var got []string
	for _, event := range all {
		if event.User != "last" { // it may come before bob's sessions are removed
			got = append(got, fmt.Sprint(event.Kind, " ", event.User, " ", event.Session, " ", event.Cause))
		}
	}
	if !reflect.DeepEqual(got, want) {
		e.Errorf("got\n%q\nwant\n%q", got, want)
	}

	for i := range all[:len(all)-1] { // from each event on the other server tells the rest
		s, err := e.other.Follow(e.Context(), e.admin, session.Follow{After: all[i].ID})
		e.ok("go on", err)
		var rest []session.Event
		for len(rest) < len(all)-i { // with the ready of the stream
			batch, err := s.Next(e.Context())
			e.ok("go on", err)
			rest = append(rest, batch.Events...)
		}
		s.Close()
		if !reflect.DeepEqual(rest[1:], all[i+1:]) {
			e.Errorf("behind %s: got\n%+v\nwant\n%+v", all[i].ID, rest[1:], all[i+1:])
		}
	}
}
