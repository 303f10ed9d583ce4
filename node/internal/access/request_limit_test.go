package access_test

import (
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestRequestLimit_HoldsUpOnlyThatUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		keys := map[string]session.Key{
			"ann": s.AddUser(t, "ann", accessPassword), "bob": s.AddUser(t, "bob", accessPassword),
			"root": s.AddUser(t, "root", accessPassword, session.RoleAdmin),
		}
		// list leaves its response unwritten.
		list := func(user, kind string, want session.Code) *contract.RequestSlot {
			t.Helper()
			ctx, slot := contract.WithRequestSlot(t.Context(), kind)
			_, err := s.ListSessions(ctx, contract.Call{Key: keys[user]}, session.Filter{User: user}, session.PageRequest{})
			if session.CodeOf(err) != want {
				t.Errorf("%s of %s: got %v, want %q", kind, user, err, want)
			}
			return slot
		}
		first := list("ann", "GET", "")
		list("ann", "GET", "")
		list("ann", "GET", session.CodeOverloaded).Release()
		list("ann", "DELETE", "")
		list("bob", "GET", "")
		for range 10 {
			list("root", "GET", "")
		}
		first.Release()
		list("ann", "GET", "")
	})
}
