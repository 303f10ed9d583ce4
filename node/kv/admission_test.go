package kv_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestAdmission_BusyApplicationLeavesProcessorToOthersAndItsLogouts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		shop, blog := newDjangoApplication(t, s, "shop"), newDjangoApplication(t, s, "blog")
		conn, err := s.OpenKeyspace(t.Context(), contract.Call{Key: shop}, "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := nodetest.Exec(s, shop, "set", djangoKey, djangoSession(1)); err != nil {
			t.Fatal(err)
		}
		kv.HoldQuickSlots(t, conn)
		for _, command := range [][]string{{"get", "k"}, {"set", "k", "v"}} {
			if _, err := nodetest.Exec(s, shop, command[0], command[1:]...); session.CodeOf(err) != session.CodeOverloaded {
				t.Errorf("%s of the busy application: got %v, want overloaded", command[0], err)
			}
			if _, err := nodetest.Exec(s, blog, command[0], command[1:]...); err != nil {
				t.Errorf("%s of another application: %v", command[0], err)
			}
		}
		if reply, err := nodetest.Exec(s, shop, "del", djangoKey); err != nil || reply.Int != 1 {
			t.Errorf("a logout of the busy application: got %v and %v, want one deleted key", reply, err)
		}
	})
}

func TestScript_TransactionStopsAtDeadline(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	conn, err := s.OpenKeyspace(t.Context(), contract.Call{Key: newDjangoApplication(t, s, "shop")}, "")
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	load := contract.Transaction{Commands: []contract.Command{{Name: "script", Args: []string{"load", "return 1"}}}}
	if got := conn.Exec(ended, []contract.Transaction{load})[0]; session.CodeOf(got.Err) != session.CodeOverloaded {
		t.Errorf("got %v and %v, want overloaded", got.Replies, got.Err)
	}
}
