package servicetest_test

import (
	"fmt"
	"reflect"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// readUntil reads a stream up to, but excluding, an event of a kind. The snapshot comes first, in any order.
func (e *env) readUntil(s session.EventStream, until session.EventKind) (all []session.Event) {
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

func (e *env) subscribe(s nodetest.Service, c contract.Call, f session.SubscribeOptions) session.EventStream {
	e.Helper()
	stream, err := s.Subscribe(e.Context(), c, f)
	e.ok("follow", err)
	e.Cleanup(stream.Close)
	return stream
}

// Every subscriber receives the same events, whichever server made the change, and can resume on another server.
func subscribeToEvents(e *env) {
	e.user("ada")
	e.user("bob")
	first, left := e.login("ada"), e.login("bob")
	at := e.subscribe(e.s, e.admin, session.SubscribeOptions{State: true})
	state := map[session.ID]string{}
	for _, s := range e.readUntil(at, session.EventReady) {
		if s.Kind == session.EventSession {
			state[s.Session] = s.User
		}
	}
	if want := (map[session.ID]string{first.ID: "ada", left.ID: "bob"}); state[first.ID] != "ada" ||
		state[left.ID] != "bob" || len(state) != len(want)+1 { // and the admin's own
		e.Errorf("the present state: got %v, want %v", state, want)
	}

	second, err := e.other.Login(
		e.Context(), contract.Call{Address: clientAddr}, session.Login{User: "ada", Password: password("ada")},
	)
	e.ok("log in", err)
	rotated := e.rotate("ada", second)
	_, err = e.other.Logout(e.Context(), with(first))
	e.ok("log out", err)
	_, err = e.s.RevokeSession(e.Context(), e.admin, rotated.ID)
	e.ok("revoke", err)
	_, err = e.other.UpdateUser(e.Context(), e.admin, "bob", session.UserChange{Disabled: ptr(true)})
	e.ok("disable", err)
	_, err = e.s.Login(e.Context(), e.admin, session.Login{User: "last", Trusted: true})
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

	for i := range all[:len(all)-1] { // the other server resumes from each event
		s, err := e.other.Subscribe(e.Context(), e.admin, session.SubscribeOptions{After: all[i].ID})
		e.ok("go on", err)
		var rest []session.Event
		for len(rest) < len(all)-i { // including the stream's ready event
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
