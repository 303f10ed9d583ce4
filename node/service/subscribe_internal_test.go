package service

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// A service is not told who the users of other applications are.
func TestServicesHearOfTheirOwnApplicationAlone(t *testing.T) {
	t.Parallel()
	service := &principal{record: fsm.Record{User: "shop", Roles: []session.Role{session.RoleService}}}
	admin := &principal{record: fsm.Record{User: "root", Roles: []session.Role{session.RoleAdmin}}}
	for _, test := range []struct {
		event session.Event
		want  bool
	}{
		{session.Event{Kind: session.EventLogin, User: "ada"}, true},
		{session.Event{Kind: session.EventLogin, User: "staff/42", Application: "shop"}, true},
		{session.Event{Kind: session.EventLogin, User: "staff/42", Application: "forum"}, false},
		{session.Event{Kind: session.EventUserSessionsRevoked, User: "shop/42"}, true},
		{session.Event{Kind: session.EventUserSessionsRevoked, User: "forum/42"}, false},
		{session.Event{Kind: session.EventUserChanged, User: "forum/42", Disabled: true}, false},
	} {
		if _, sees := service.sees(test.event); sees != test.want {
			t.Errorf("%s of %q: the service hears of it: %v, want %v", test.event.Kind, test.event.User, sees, test.want)
		}
		if _, sees := admin.sees(test.event); !sees {
			t.Errorf("%s of %q: the admin does not hear of it", test.event.Kind, test.event.User)
		}
	}
}
