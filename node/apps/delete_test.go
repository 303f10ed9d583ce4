package apps_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestDeleteApplication_WaitsForRemovalOfEndedSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
		shop, err := s.CreateApplication(t.Context(), operator,
			session.Application{Name: "shop", Framework: "express", Realm: session.ClusterRealm})
		if err != nil {
			t.Fatal(err)
		}
		for i := range 5000 {
			nodetest.SaveSession(t, s, shop.Key, strconv.Itoa(i), "ada")
		}
		if _, err := s.RevokeUserSessions(t.Context(), operator, "ada", session.UserSessionFilter{}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.DeleteApplication(t.Context(), operator, "shop"); err != nil {
			t.Error(err)
		}
	})
}

func TestDeleteApplication_ReportsRevokedKeysWithLaterFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
		if _, err := s.CreateApplication(t.Context(), operator, session.Application{Name: "shop"}); err != nil {
			t.Fatal(err)
		}
		defer s.Log.LoseCommands(1)()
		_, err := s.DeleteApplication(t.Context(), operator, "shop")
		if session.CodeOf(err) != session.CodeOutcomeUnknown || !strings.Contains(err.Error(), "keys were revoked") {
			t.Errorf("got %v, want an error that names the revoked keys", err)
		}
	})
}
