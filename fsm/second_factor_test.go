package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func TestPutSecondFactors_ComparesVersionAndBlocksRacingLogin(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	version := l.must(putUser(account("ann", "$argon2id$ann"))).GetVersion()
	l.must(create(trustedLogin(1, "bob")))
	put := func(expected uint64, by *fsmpb.Caller) *fsmpb.Command {
		return putSecondFactors(&fsmpb.PutSecondFactors{
			User: "ann", ExpectedVersion: &expected, Reason: fsmpb.PutSecondFactors_REASON_USED, Caller: by,
			SetupTokenHash: bytesOf(keyOf(9)),
			Factors:        &fsmpb.SecondFactors{Passkeys: []*fsmpb.Passkey{{Id: []byte("id")}}},
		})
	}
	l.wantCode(put(0, callerKey(1)), session.CodeForbidden)
	l.wantCode(put(0, verified("ann", version+1)), session.CodeConflict)
	l.wantCode(put(0, verified("ann", version)), session.CodeForbidden) // there is no setup link yet
	l.must(issueSetupLink(&fsmpb.IssueSetupLink{
		User: "ann", TokenHash: bytesOf(keyOf(9)), SecondFactor: true, Caller: system(),
	}))
	for range 2 {
		expected := l.m.SecondFactors("ann").GetVersion()
		first, second := l.must(put(expected, verified("ann", version))), l.must(put(expected, verified("ann", version)))
		if first.GetCount() != 1 || second.GetCount() != 0 {
			t.Errorf("at version %d: got the counts %d and %d, want 1 and 0", expected, first.GetCount(), second.GetCount())
		}
	}
	l.wantCode(create(&fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(2)), Id: bytesOf(idOf(2)), User: "ann", UserVersion: version, PasswordOnly: true,
	}), session.CodeConflict)

	l.must(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}))
	if _, found := l.m.User("ann"); found || len(l.m.ListEnrolledUsers("", 1)) != 0 {
		t.Error("the second factors of a deleted account remain")
	}
}
