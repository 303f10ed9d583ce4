package events_test

import (
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestSubscribe_UnreadSnapshotsLeaveSlotsToOtherUsers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		greedy := s.AddUser(t, "greedy", "correct horse battery staple", session.RoleService)
		modest := s.AddUser(t, "modest", "correct horse battery staple", session.RoleService)
		subscribe := func(key session.Key, want session.Code) {
			t.Helper()
			stream, err := s.Subscribe(t.Context(), contract.Call{Key: key}, session.SubscribeOptions{State: true})
			if err == nil {
				t.Cleanup(stream.Close)
			}
			if got := session.CodeOf(err); got != want {
				t.Errorf("got %v, want the code %q", err, want)
			}
		}
		subscribe(greedy, "")
		subscribe(greedy, "")
		subscribe(greedy, session.CodeOverloaded)
		subscribe(modest, "")
	})
}
