package fsm_test

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/challenge"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// hourStart is the start of the hour of the tests' clock, 800 seconds before it.
const hourStart = start - start%3_600_000

func hash16(n int) []byte { return bytesOf(idOf(n)) }

// challengeFrom uses a challenge that was issued at the given time.
func challengeFrom(n int, issued int64) *fsmpb.Command {
	return useChallenge(&fsmpb.UseChallenge{Hash: hash16(n), HourMs: issued - issued%3_600_000, ExpiryMs: issued + 60_000})
}

func (l *log) wantField(c *fsmpb.Command, code session.Code, field string) {
	l.t.Helper()
	if r := l.do(c); codeOf(r) != code || fieldOf(r) != field {
		l.t.Fatalf("%v: got %v %q, want %v %q", c, codeOf(r), fieldOf(r), code, field)
	}
}

// A challenge is valid once, up to its 59th second. A rejection for age consumes nothing.
func TestChallenge_SingleUseAndExpiry(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	issued := start
	l.wantField(challengeFrom(1, issued), codeUnauthenticated, "") // no secret could have signed it
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart, Secret: []byte("sealed")}))
	l.must(challengeFrom(1, issued))
	l.wantField(challengeFrom(1, issued), codeUnauthenticated, "")
	l.clock = issued + 59_999
	l.must(challengeFrom(2, issued))
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.wantField(challengeFrom(1, issued), codeUnauthenticated, "")
	l.wantField(challengeFrom(2, issued), codeUnauthenticated, "")
	l.clock = issued + 60_000
	l.wantField(challengeFrom(3, issued), codeUnauthenticated, contract.FieldChallenge)
	l.wantField(challengeFrom(1, issued), codeUnauthenticated, contract.FieldChallenge)
	if n := l.m.Stats().UsedChallenges; n != 0 {
		t.Errorf("%d uses of challenges that are over are remembered", n)
	}
}

// The timeline of LiveJournal's example: issued in second 1073116031, valid up to 1073116090, expired in 1073116091.
func TestChallenge_LiveJournalExample(t *testing.T) {
	t.Parallel()
	const hour, issued = int64(1073113200), int64(1073116031)
	l := newLog(t, fsm.Options{})
	use := func(n int) *fsmpb.Command {
		return useChallenge(&fsmpb.UseChallenge{Hash: hash16(n), HourMs: hour * 1000, ExpiryMs: (issued + 60) * 1000})
	}
	l.clock = issued * 1000
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hour * 1000, Secret: []byte("sealed")}))
	for n, second := range []int64{1073116031, 1073116061, 1073116090} {
		l.clock = second * 1000
		l.must(use(n))
		l.clock += 999
		l.wantField(use(n), codeUnauthenticated, "")
	}
	l.clock = 1073116091 * 1000
	l.wantField(use(3), codeUnauthenticated, contract.FieldChallenge)
}

// A secret is replaced only by one under another seal key, because no node may be able to decrypt the first.
func TestChallengeSecret_ReplacedUnderNewSealKey(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	sealedWith := func(id uint32, text string) []byte {
		return append(fsm.SealedValueHeader(id), text+strings.Repeat(".", 40)...)
	}
	for i, step := range []struct {
		secret []byte
		stays  []byte
	}{
		{sealedWith(1, "a"), sealedWith(1, "a")}, {sealedWith(1, "b"), sealedWith(1, "a")}, {[]byte("not sealed"),
			sealedWith(1, "a")},
		{sealedWith(2, "c"), sealedWith(2, "c")}, {sealedWith(2, "d"), sealedWith(2, "c")},
	} {
		taken := bytes.Equal(step.secret, step.stays)
		if r := l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart,
			Secret: step.secret})); (r.GetCount() == 1) != taken {
			t.Errorf("step %d: got %v, want it taken: %v", i, r, taken)
		}
		if i == 3 {
			l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
		}
		if got, _ := l.m.ChallengeSecret(hourStart); !bytes.Equal(got, step.stays) {
			t.Errorf("step %d: the secret is %q, want %q", i, got, step.stays)
		}
	}
}

// Two uses in one entry, as from two nodes at the same moment.
func TestChallenge_ConcurrentUse(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart, Secret: []byte("sealed")}))
	results := l.apply(challengeFrom(1, start), challengeFrom(1, start)).Batches[0].Results
	if codeOf(results[0]) != codeOK || codeOf(results[1]) != codeUnauthenticated {
		t.Fatalf("got %v and %v", codeOf(results[0]), codeOf(results[1]))
	}
}

// The first secret of an hour is kept until the challenges of its last minute have expired, then pruned.
func TestChallengeSecret_Lifetime(t *testing.T) {
	t.Parallel()
	const hour = int64(3_600_000)
	l := newLog(t, fsm.Options{})
	put := func(at int64, secret string) *fsmpb.Command {
		return putSecret(&fsmpb.PutChallengeSecret{HourMs: at, Secret: []byte(secret)})
	}
	for name, c := range map[string]*fsmpb.Command{
		"no hour": put(hourStart+1, "x"), "before time": put(-hour, "x"), "empty": put(hourStart, ""),
		"long": put(hourStart, string(make([]byte, challenge.MaxSecretBytes+1))),
	} {
		if r := l.do(c); codeOf(r) != codeInvalid {
			t.Errorf("%s: got %v", name, r)
		}
	}
	l.wantCode(put(hourStart+hour, "x"), codeConflict)
	l.wantCode(put(hourStart-hour, "x"), codeConflict)
	if r := l.must(put(hourStart, "one")); r.GetCount() != 1 {
		t.Fatalf("got %v", r)
	}
	if r := l.must(put(hourStart, "other")); r.GetCount() != 0 {
		t.Fatalf("got %v", r)
	}
	if secret, ok := l.m.ChallengeSecret(hourStart); !ok || string(secret) != "one" {
		t.Fatalf("secret %q %v", secret, ok)
	}
	if at, ok := l.m.NextDeadlineMS(); !ok || at != hourStart+hour+60_000 {
		t.Fatalf("next deadline %d %v", at, ok)
	}
	l.clock = hourStart + hour + 58_999
	l.must(put(hourStart+hour, "two"))
	l.must(challengeFrom(1, hourStart+hour-1000)) // of the hour before
	l.clock = hourStart + hour + 60_000
	l.apply()
	if _, ok := l.m.ChallengeSecret(hourStart); ok {
		t.Error("the secret of the hour before is still there")
	}
	if secret, ok := l.m.ChallengeSecret(hourStart + hour); !ok || string(secret) != "two" {
		t.Errorf("secret %q %v", secret, ok)
	}
}

func TestChallenge_RejectsMalformed(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart, Secret: []byte("sealed")}))
	for name, c := range map[string]*fsmpb.UseChallenge{
		"short hash": {Hash: hash16(1)[1:], HourMs: hourStart, ExpiryMs: start + 1},
		"no hour":    {Hash: hash16(1), HourMs: hourStart + 1, ExpiryMs: start + 1},
		"no end":     {Hash: hash16(1), HourMs: hourStart},
		"for ever":   {Hash: hash16(1), HourMs: hourStart, ExpiryMs: hourStart + 3_660_001},
	} {
		if r := l.do(useChallenge(c)); codeOf(r) != codeInvalid {
			t.Errorf("%s: got %v", name, r)
		}
	}
}

// A full table rejects challenges: a flood makes challenge logins fail, but never allows a replay.
func TestChallenge_BoundsUsed(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart, Secret: []byte("sealed")}))
	numbered := func(n int) *fsmpb.Command {
		return useChallenge(
			&fsmpb.UseChallenge{
				Hash:     append(binary.BigEndian.AppendUint64(nil, uint64(n)), make([]byte, 8)...),
				HourMs:   hourStart,
				ExpiryMs: start + 60_000,
			},
		)
	}
	const part = 2000
	for n := 0; n < contract.MaxUsedChallenges; n += part {
		commands := make([]*fsmpb.Command, part)
		for i := range commands {
			commands[i] = numbered(n + i)
		}
		for _, r := range l.apply(commands...).Batches[0].Results {
			if codeOf(r) != codeOK {
				t.Fatalf("after %d: %v", n, r)
			}
		}
	}
	l.wantCode(numbered(contract.MaxUsedChallenges), codeTooLarge)
	l.wantField(numbered(0), codeUnauthenticated, "")
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.wantCode(numbered(contract.MaxUsedChallenges), codeTooLarge)
	l.clock += 60_000
	later := useChallenge(&fsmpb.UseChallenge{Hash: hash16(7), HourMs: hourStart, ExpiryMs: start + 120_000})
	l.must(later)
	for range contract.MaxUsedChallenges/2048 + 2 {
		l.apply()
	}
	if n := l.m.Stats().UsedChallenges; n != 1 {
		t.Errorf("%d uses are remembered, want 1", n)
	}
}

func (l *log) wantVerifier(user string, want []byte) {
	l.t.Helper()
	if u, ok := l.m.User(user); !ok || !bytes.Equal(u.Verifier, want) {
		l.t.Fatalf("verifier of %s is %x (%v), want %x", user, u.Verifier, ok, want)
	}
}

func updateUser(name string, change func(*fsmpb.PutUser)) *fsmpb.Command {
	c := &fsmpb.PutUser{Name: name, Mode: fsmpb.PutUser_MODE_UPDATE, Caller: system()}
	change(c)
	return putUser(c)
}

// A verifier exists only while MD5 login is enabled, and only for the current password.
func TestVerifier_FollowsPassword(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(sealCommand(putSealKey(0)))
	l.must(putUser(account("ann", "one")))
	with := func(hash string, verifier []byte) *fsmpb.Command {
		return updateUser("ann", func(c *fsmpb.PutUser) { c.PasswordHash, c.Md5Verifier = &hash, verifier })
	}
	l.must(with("two", sealedMD5(1, 'x'))) // MD5 login is disabled
	l.wantVerifier("ann", nil)
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Md5Login = ptr(true) }))
	l.wantVerifier("ann", nil)
	l.must(with("three", sealedMD5(1, 'a')))
	l.wantVerifier("ann", sealedMD5(1, 'a'))
	l.wantUses(1, 1)
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Roles = &fsmpb.RoleList{Roles: []fsmpb.Role{service}} }))
	l.wantVerifier("ann", sealedMD5(1, 'a'))
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.wantVerifier("ann", sealedMD5(1, 'a'))
	l.wantUses(1, 1)
	l.must(with("four", nil)) // from a node that could not seal
	l.wantVerifier("ann", nil)
	l.wantUses(1, 0)
	u, _ := l.m.User("ann")
	later := func(version uint64) *fsmpb.Command {
		return upgradePassword(&fsmpb.UpgradePassword{User: "ann", ExpectedVersion: version, Md5Verifier: sealedMD5(1, 'b')})
	}
	l.wantCode(later(u.Version-1), codeConflict)
	l.must(later(u.Version)) // by the next login
	l.wantVerifier("ann", sealedMD5(1, 'b'))
	if after, _ := l.m.User("ann"); after.Version != u.Version || after.PasswordHash != "four" || !after.MD5Login {
		t.Errorf("the user is %+v", after)
	}
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Md5Login = ptr(false) }))
	l.wantVerifier("ann", nil)
	u, _ = l.m.User("ann")
	l.must(later(u.Version)) // the login began before
	l.wantVerifier("ann", nil)
	l.must(updateUser("ann", func(c *fsmpb.PutUser) {
		c.Md5Login, c.PasswordHash, c.Md5Verifier = ptr(true), ptr("five"), sealedMD5(1, 'c')
	}))
	l.wantUses(1, 1)
	l.must(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}))
	l.wantUses(1, 0)
}

func TestVerifier_RejectsInvalid(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(sealCommand(putSealKey(0)))
	l.must(putUser(account("ann", "one")))
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Md5Login = ptr(true) }))
	for name, c := range map[string]struct {
		command *fsmpb.Command
		want    session.Code
	}{
		"in the clear": {updateUser("ann", func(c *fsmpb.PutUser) {
			c.PasswordHash, c.Md5Verifier = ptr("two"), []byte("5f4dcc3b5aa765d61d8327deb882cf99")
		}), codeInvalid},
		"without password": {updateUser("ann", func(c *fsmpb.PutUser) { c.Md5Verifier = sealedMD5(1, 'x') }), codeInvalid},
		"unknown key": {updateUser("ann", func(c *fsmpb.PutUser) {
			c.PasswordHash, c.Md5Verifier = ptr("two"),
				sealedMD5(2, 'x')
		}), codeConflict},
		"upgrade unknown": {upgradePassword(&fsmpb.UpgradePassword{User: "ann", ExpectedVersion: 13,
			Md5Verifier: sealedMD5(2, 'x')}), codeConflict},
		"upgrade nothing": {upgradePassword(&fsmpb.UpgradePassword{User: "ann", ExpectedVersion: 13}), codeInvalid},
		"reseal for unknown user": {replaceSealed(&fsmpb.ReplaceSealed{User: "bob",
			Changes: []*fsmpb.SealedChange{{New: sealedMD5(1, 'x')}}}), codeNotFound},
		"reseal to nothing": {replaceSealed(&fsmpb.ReplaceSealed{User: "ann", Changes: []*fsmpb.SealedChange{{}}}),
			codeInvalid},
	} {
		if r := l.do(c.command); codeOf(r) != c.want {
			t.Errorf("%s: got %v, want %v", name, r, c.want)
		}
	}
	l.wantVerifier("ann", nil)
}

// Users may change their password and its verifier, but cannot enable or disable MD5 login.
func TestVerifier_UsersCannotEnable(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "one")))
	u, _ := l.m.User("ann")
	own := verified("ann", u.Version)
	own.OrOwner = true
	change := &fsmpb.PutUser{
		Name:         "ann",
		Mode:         fsmpb.PutUser_MODE_UPDATE,
		PasswordHash: ptr("two"),
		Md5Login:     ptr(true),
		Caller:       own,
	}
	l.wantCode(putUser(change), codeForbidden)
	change.Md5Login = nil
	l.must(putUser(change))
}

// A password-authenticated command is authorized against the record that the password was verified with.
func TestAuthorize_RechecksVerifiedUser(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "one")))
	l.must(putUser(account("bob", "one")))
	u, _ := l.m.User("ann")
	l.must(create(trustedLogin(1, "ann")))
	l.must(create(trustedLogin(2, "bob")))
	l.must(create(trustedLogin(3, "carl")))
	own := func(user string, version uint64) *fsmpb.Caller {
		a := verified(user, version)
		a.OrOwner, a.AnyOf = true, []fsmpb.Role{admin}
		return a
	}
	revokeOf := func(user string, a *fsmpb.Caller) *fsmpb.Command {
		return revokeUser(&fsmpb.RevokeUserSessions{User: user, Caller: a})
	}
	both := func(a *fsmpb.Caller) *fsmpb.Command {
		return revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{hash16(1), hash16(2)}, Caller: a})
	}
	external := own("carl", 0)
	external.Verified.External = true
	twice := own("ann", u.Version)
	twice.KeyHash = bytesOf(keyOf(1))
	l.wantCode(revokeOf("ann", own("ann", u.Version-1)), codeUnauthenticated)
	l.wantCode(revokeOf("ann", own("unknown", 0)), codeUnauthenticated)
	l.wantCode(revokeOf("bob", own("ann", u.Version)), codeForbidden)
	l.wantCode(revokeOf("ann", twice), codeInvalid)
	l.wantCode(revokeOf("ann", external), codeForbidden)
	if r := l.must(both(own("ann", u.Version))); r.GetCount() != 1 {
		t.Fatalf("ended %d", r.GetCount())
	}
	if r := l.must(revokeOf("carl", external)); r.GetCount() != 1 {
		t.Fatalf("ended %d of carl's", r.GetCount())
	}
	l.must(create(trustedLogin(4, "ann")))
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Disabled = ptr(true) }))
	u, _ = l.m.User("ann")
	l.wantCode(revokeOf("ann", own("ann", u.Version)), codeUnauthenticated)
}

// A session can request address binding that its policy does not. Its key is then invalid elsewhere.
func TestBindAddress_PerSession(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	bound := trustedLogin(1, "ann")
	bound.BindAddress = true
	l.wantCode(create(bound), codeInvalid)
	bound.Address = goldenAddress(1)
	if s := l.must(create(bound)).GetSession(); s.BindAddress != fsmpb.AddressBinding_ADDRESS_BINDING_STRICT {
		t.Errorf("got binding %v", s.BindAddress)
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	at := func(n byte) *fsmpb.Command {
		return &fsmpb.Command{
			Kind: &fsmpb.Command_TouchSession{
				TouchSession: &fsmpb.TouchSession{KeyHash: bytesOf(keyOf(1)), Address: goldenAddress(n)},
			},
		}
	}
	l.wantCode(at(2), codeUnauthenticated)
	l.must(at(1))
}
