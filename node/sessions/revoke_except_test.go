package sessions_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestRevokeUserSessions_DoesNotPretendToKeepDelegatedSession(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	ada := contract.Call{Key: s.AddUser(t, "ada", "a password of a user")}
	script, err := s.Delegate(t.Context(), ada, session.DelegationRequest{Label: "script"})
	if err != nil {
		t.Fatal(err)
	}
	others := session.UserSessionFilter{ExceptCurrent: true}
	_, err = s.RevokeUserSessions(t.Context(), contract.Call{Key: script.Key}, "ada", others)
	if session.CodeOf(err) != session.CodeInvalid || !s.HasSession(script.Key) {
		t.Errorf("got %v, want invalid_request and no revocation", err)
	}
}
