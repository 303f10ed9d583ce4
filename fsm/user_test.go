package fsm_test

import (
	"errors"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestUsers_StayWithinWhatRestoreAccepts(t *testing.T) {
	t.Parallel()
	commands := map[string]*fsmpb.Command{
		"login":       create(trustedLogin(1, "ann")),
		"account":     putUser(account("ann", "$argon2id$ann")),
		"application": putApplication(application("blog", 1)),
		"second factor": putSecondFactors(&fsmpb.PutSecondFactors{
			User: "ann", Reason: fsmpb.PutSecondFactors_REASON_ENROLLED, Caller: system(),
			Factors: &fsmpb.SecondFactors{Passkeys: []*fsmpb.Passkey{{Id: []byte("id")}}},
		}),
	}
	for name, command := range commands {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.m.SetUserCount(contract.MaxUsers)
			l.wantField(command, session.CodeTooLarge, "users")
			l.m.SetUserCount(contract.MaxUsers - 1)
			l.must(command)
		})
	}
}

func TestUsers_LimitRejectsNewSessionKeysButNoKnownUser(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.must(create(trustedLogin(1, "ann")))
	a.done(setText(1, "first", ""))
	a.m.SetUserCount(contract.MaxUsers)
	if out := a.exec(setText(2, "new", "")); !errors.Is(out.Err, appdb.ErrOutOfMemory) {
		t.Errorf("a new session key: got %+v, want %q", out, appdb.ErrOutOfMemory)
	}
	a.done(setText(1, "second", ""))
	a.must(create(trustedLogin(2, "ann")))
	a.must(putUser(account("ann", "$argon2id$ann")))
}
