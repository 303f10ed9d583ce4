package events

import (
	"testing"

	"github.com/hydrastore/hydrastore/session"
)

// A service does not see the users of other applications.
func TestViewer_HidesOtherApplications(t *testing.T) {
	t.Parallel()
	service, admin := viewer{user: "shop"}, viewer{user: "root", readsAll: true}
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
		if _, visible := service.filter(test.event); visible != test.want {
			t.Errorf("%s of %q: visible to the service: %v, want %v", test.event.Kind, test.event.User, visible, test.want)
		}
		if _, visible := admin.filter(test.event); !visible {
			t.Errorf("%s of %q: not visible to the admin", test.event.Kind, test.event.User)
		}
	}
}
