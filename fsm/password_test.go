package fsm_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// Rehashing a password changes nothing else, and is rejected if the user has changed.
func TestUpgradePassword_RevokesNothing(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("ann", "cheap"))).GetVersion()
	l.must(loginRequest(1, "ann", v))
	upgrade := func(user string, version uint64, hash string) *fsmpb.Command {
		return upgradePassword(&fsmpb.UpgradePassword{User: user, ExpectedVersion: version, PasswordHash: hash})
	}
	l.must(upgrade("ann", v, "dear"))
	l.must(loginRequest(2, "ann", v)) // verified before it
	l.wantLive(1, true)
	if u, _ := l.m.User("ann"); u.PasswordHash != "dear" || u.Version != v {
		t.Fatalf("got %q at %d", u.PasswordHash, u.Version)
	}
	l.must(update(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("changed")}))
	l.wantCode(upgrade("ann", v, "dear"), codeConflict)
	none := l.must(putUser(account("none", ""))).GetVersion()
	l.wantCode(upgrade("none", none, "dear"), codeConflict)
	l.wantCode(upgrade("unknown", 0, "dear"), codeConflict)
	l.wantCode(upgrade("ann", v, ""), codeInvalid)
	l.wantCode(upgrade("ann", v, strings.Repeat("x", fsm.MaxPasswordHashBytes+1)), codeTooLarge)
	if u, _ := l.m.User("ann"); u.PasswordHash != "changed" {
		t.Fatalf("got %q", u.PasswordHash)
	}
}
