package kv_test

import (
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestSurvey_FindsSessionsNextToALargeCacheAndAppliesToThem(t *testing.T) {
	t.Parallel()
	const cached, perCommand, sampled = 12_000, 2000, 10_000
	s := nodetest.New(t, nodetest.Options{})
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	shop, err := s.CreateApplication(t.Context(), operator, session.Application{Name: "shop"})
	ok(err)
	for first := 0; first < cached; first += perCommand {
		var pairs []string
		for i := range perCommand {
			pairs = append(pairs, fmt.Sprint("page:", first+i), "x")
		}
		_, err = nodetest.Exec(s, shop.Key, "mset", pairs...)
		ok(err)
	}
	const name = "sess:Zk3v9QpX7sLm2RtB"
	_, err = nodetest.Exec(s, shop.Key, "set", name, `!{"userId":42}`)
	ok(err)

	got, _, err := s.SurveyApplication(t.Context(), operator, "shop")
	ok(err)
	if got.Keys > sampled || got.Proposal == nil {
		t.Fatalf("got %+v, want a proposal from at most %d keys", got, sampled)
	}
	shop.Profile = got.Proposal.Profile
	updated, _, err := s.UpdateApplication(t.Context(), operator, shop.Name, shop.AsChange())
	ok(err)
	if updated.Usage.UserSessions != 1 {
		t.Fatalf("the stored session has no user under %+v", got.Proposal)
	}

	_, err = nodetest.Exec(s, shop.Key, "del", name)
	ok(err)
	_, err = nodetest.Exec(s, shop.Key, "set", "token:Zk3v9QpX7sLm2RtB", `{"userId":42}`)
	ok(err)
	got, _, err = s.SurveyApplication(t.Context(), operator, "shop")
	ok(err)
	if got.Proposal != nil {
		t.Errorf("after the last logout: got %+v, want no other profile", got.Proposal)
	}
}
