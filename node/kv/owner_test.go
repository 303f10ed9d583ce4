package kv_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// The sleeps in this file are in the time of a synctest bubble.

func openDjangoKeyspace(t *testing.T, s *nodetest.Server, application string) contract.Keyspace {
	t.Helper()
	k, err := s.OpenKeyspace(t.Context(), contract.Call{Key: newDjangoApplication(t, s, application)}, "")
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// appendSessions creates sessions of the user 42, whose values the node sees only after their commits.
func appendSessions(t *testing.T, k contract.Keyspace, count int) {
	t.Helper()
	for i := range count {
		key := fmt.Sprintf("%s%04d", djangoKey[:len(djangoKey)-4], i)
		tx := contract.Transaction{Commands: []contract.Command{{Name: "append", Args: []string{key, djangoSession(0)}}}}
		if err := k.Exec(t.Context(), []contract.Transaction{tx})[0].Err; err != nil {
			t.Fatal(err)
		}
	}
}

func countSessionsOf(t *testing.T, s *nodetest.Server, user string) int {
	t.Helper()
	list, err := s.ListSessions(t.Context(), operator, session.Filter{User: user}, session.PageRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return len(list.Items)
}

func TestOwner_IsRecordedAfterOverload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		shop := openDjangoKeyspace(t, s, "shop")
		endOverload := kv.HoldOwnerSlots(t, shop)
		appendSessions(t, shop, 3)
		time.Sleep(time.Minute)
		if got := countSessionsOf(t, s, "shop/42"); got != 0 {
			t.Errorf("without a slot: got %d sessions, want 0", got)
		}
		endOverload()
		time.Sleep(time.Minute)
		if got := countSessionsOf(t, s, "shop/42"); got != 3 {
			t.Errorf("after the overload: got %d sessions, want 3", got)
		}
	})
}

func TestOwner_DisabledUsersKeyIsDeletedAfterOverload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		shop := openDjangoKeyspace(t, s, "shop")
		if _, err := s.UpdateUser(t.Context(), operator, "shop/42", session.UserChange{Disabled: new(true)}); err != nil {
			t.Fatal(err)
		}
		wantSessions := func(when string, want int) {
			t.Helper()
			time.Sleep(time.Minute)
			application, _, err := s.GetApplication(t.Context(), operator, "shop")
			if err != nil || application.Sessions != want {
				t.Errorf("%s: got %d sessions and %v, want %d", when, application.Sessions, err, want)
			}
		}
		endOverload := kv.HoldOwnerSlots(t, shop)
		appendSessions(t, shop, 3)
		wantSessions("without a slot", 3)
		endOverload()
		wantSessions("after the overload", 0)
	})
}

func TestOwner_FullBacklogIsLoggedAndSparesOtherApplications(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := nodetest.New(t, nodetest.Options{})
		shop, blog := openDjangoKeyspace(t, s, "shop"), openDjangoKeyspace(t, s, "blog")
		kv.ShrinkOwnerBacklog(shop, 4<<10, slog.New(slog.NewTextHandler(&log, nil)))
		kv.HoldOwnerSlots(t, shop)
		appendSessions(t, shop, 30)

		endOverload := kv.HoldOwnerSlots(t, blog)
		appendSessions(t, blog, 2)
		endOverload()
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := countSessionsOf(t, s, "blog/42"); got != 2 {
			t.Errorf("the other application has %d sessions, want 2", got)
		}
		if want := `application=shop reason="too many keys are waiting"`; !strings.Contains(log.String(), want) {
			t.Errorf("got the log %q, want %s", &log, want)
		}
		application, _, err := s.GetApplication(t.Context(), operator, "shop")
		isDrop := func(i session.Incident) bool { return i.Detail == "recording the user of a session" }
		if err != nil || !slices.ContainsFunc(application.Usage.Incidents, isDrop) {
			t.Errorf("got the incidents %v and %v, want the dropped updates", application.Usage.Incidents, err)
		}
	})
}
