package servicetest_test

import (
	"bytes"
	"context"
	"encoding/base32"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const factorPassword = "correct horse battery staple"

// adminDirectory accepts factorPassword for every user, and grants role admin.
type adminDirectory struct{}

func (adminDirectory) Name() string        { return "directory" }
func (adminDirectory) GrantsRoles() bool   { return true }
func (adminDirectory) MaxConcurrency() int { return 8 }
func (adminDirectory) Close()              {}

func (adminDirectory) Authenticate(_ context.Context, _, password string) (auth.GrantedPermissions, error) {
	if password != factorPassword {
		return auth.GrantedPermissions{}, auth.ErrRejected
	}
	return auth.GrantedPermissions{Roles: []session.Role{session.RoleAdmin}}, nil
}

// factorFixture logs the user ada in at the site example.com.
type factorFixture struct {
	*testing.T
	s    contract.Sessions
	from contract.Call
}

func newFactorFixture(t *testing.T, s contract.Sessions) factorFixture {
	return factorFixture{t, s, contract.Call{Audience: session.SiteAudience("example.com")}}
}

// enrolledServer returns a server on which ada has an account and an authenticator app.
func enrolledServer(t *testing.T) (*nodetest.Server, factorFixture, nodetest.Enrollment) {
	s := nodetest.New(t, nodetest.Options{Passphrase: olderPassphrase})
	s.AddUser(t, "ada", factorPassword)
	return s, newFactorFixture(t, s), nodetest.EnrollTOTP(t, s, "ada", factorPassword)
}

func (f factorFixture) logIn(code string) error {
	_, err := f.s.Login(f.Context(), f.from,
		session.Login{User: "ada", Password: factorPassword, SecondFactor: session.SecondFactorProof{Code: code}})
	return err
}

// begin returns the token of a pending login.
func (f factorFixture) begin() string {
	f.Helper()
	err := f.logIn("")
	prompt, ok := errors.AsType[*contract.SecondFactorPrompt](err)
	if !ok || prompt.Token == "" || strings.Contains(err.Error(), prompt.Token) {
		f.Fatalf("got %v, want an error that holds a token and does not print it", err)
	}
	return prompt.Token
}

func (f factorFixture) resume(user, token, code string) error {
	_, err := f.s.Login(f.Context(), f.from,
		session.Login{User: user, SecondFactor: session.SecondFactorProof{Token: token, Code: code}})
	return err
}

func (f factorFixture) want(what string, got, want error) {
	f.Helper()
	if !errors.Is(got, want) {
		f.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func TestSecondFactor_CodesAreSingleUseAcrossNodes(t *testing.T) {
	t.Parallel()
	nodes := raft(3)(t, func(c *node.Config) {
		c.Sealing.Password, c.SetupPage = olderPassphrase, nodetest.SetupPage
	}).services
	user := session.NewUser{Name: "ada", Password: factorPassword, MD5Login: true} // which waits for the seal key
	testutil.Eventually(t, "a user", func() error {
		_, err := nodes[0].CreateUser(t.Context(), byOperator, user)
		return err
	})
	e := nodetest.EnrollTOTP(t, nodes[0].(nodetest.Enroller), "ada", factorPassword)
	now, err := nodes[0].Peek(t.Context(), e.Call)
	first, second := newFactorFixture(t, nodes[0]), newFactorFixture(t, nodes[1])
	first.want("read the time", err, nil)
	for _, code := range []string{nodetest.TOTPCode(e.Secret, now.At), e.RecoveryCodes[0]} {
		var logins sync.WaitGroup
		var accepted atomic.Int32
		for _, s := range nodes {
			logins.Go(func() {
				if err := newFactorFixture(t, s).logIn(code); err == nil {
					accepted.Add(1)
				} else if !errors.Is(err, contract.ErrWrongSecondFactor()) {
					t.Error(err)
				}
			})
		}
		logins.Wait()
		if accepted.Load() != 1 {
			t.Errorf("%s was accepted %d times", code, accepted.Load())
		}
	}
	second.want("a login that began at another node", second.resume("ada", first.begin(), e.RecoveryCodes[1]), nil)
}

func TestSecondFactor_AcceptsCurrentAndPreviousCode(t *testing.T) {
	t.Parallel()
	s, f, e := enrolledServer(t)
	logIn := func(periods time.Duration) error {
		return f.logIn(nodetest.TOTPCode(e.Secret, s.Now().Add(periods*nodetest.TOTPPeriod)))
	}
	f.want("the code of the enrollment", logIn(-1), contract.ErrWrongSecondFactor())
	f.want("advance", s.Log.Advance(10*nodetest.TOTPPeriod), nil)
	f.want("an older code", logIn(-2), contract.ErrWrongSecondFactor())
	f.want("the next code", logIn(1), contract.ErrWrongSecondFactor())
	f.want("the previous code", logIn(-1), nil)
	f.want("the current code", logIn(0), nil)
	f.want("a retyped recovery code", f.logIn(strings.ToUpper(strings.ReplaceAll(e.RecoveryCodes[0], "-", " "))), nil)
}

func TestPendingLogin_GrantsNothingElse(t *testing.T) {
	t.Parallel()
	s, f, e := enrolledServer(t)
	s.AddUser(t, "bob", factorPassword)
	expired, sessions, token := contract.ErrPendingLoginExpired(), s.SessionCount(), f.begin()
	f.want("no code", f.resume("ada", token, ""), contract.ErrSecondFactorRequired())
	f.want("another user", f.resume("bob", token, e.RecoveryCodes[0]), expired)
	f.want("a damaged token", f.resume("ada", token[:len(token)-4], e.RecoveryCodes[0]), expired)
	f.want("not a token", f.resume("ada", "x", e.RecoveryCodes[0]), expired)
	elsewhere := f
	elsewhere.from.Audience = session.SiteAudience("other.example")
	f.want("another site", elsewhere.resume("ada", token, e.RecoveryCodes[0]), expired)
	enrollment, err := s.BeginEnrollment(t.Context(), e.Call)
	f.want("begin an enrollment", err, nil)
	f.want("the token of an enrollment", f.resume("ada", enrollment.Token, e.RecoveryCodes[0]), expired)
	err = s.FinishEnrollment(t.Context(), e.Call, session.SecondFactorProof{Token: token, Code: "000000"})
	f.want("an enrollment with the token", err, expired)
	if got := s.SessionCount(); got != sessions {
		t.Errorf("got %d sessions, want %d", got, sessions)
	}

	f.want("a wrong code", f.resume("ada", token, "wrong"), contract.ErrWrongSecondFactor())
	f.want("the right code after it", f.resume("ada", token, e.RecoveryCodes[0]), nil)
	f.want("a second use", f.resume("ada", token, e.RecoveryCodes[1]), expired)

	token = f.begin()
	f.want("advance", s.Log.Advance(contract.PendingLoginLifetime), nil)
	f.want("after its lifetime", f.resume("ada", token, e.RecoveryCodes[1]), expired)

	token = f.begin()
	_, err = s.UpdateUser(t.Context(), byOperator, "ada", session.UserChange{Password: new("a different password")})
	f.want("change the password", err, nil)
	f.want("after a password change", f.resume("ada", token, e.RecoveryCodes[1]), expired)
}

// A backup and the passphrase yield the seal key.
func TestPendingLogin_CannotBeForgedWithSealKey(t *testing.T) {
	t.Parallel()
	s, f, e := enrolledServer(t)
	genuine := f.begin()

	content, opened := s.Sealing.OpenToken("pending login", genuine)
	if !opened || !bytes.Contains(content, []byte(`"Roles":null`)) {
		t.Fatal("the seal key does not open the token, or it has no roles")
	}
	for name, forged := range map[string][]byte{
		"other roles":  bytes.Replace(content, []byte(`"Roles":null`), []byte(`"Roles":["admin"]`), 1),
		"no signature": content[bytes.Index(content, []byte(`{"User"`)):],
	} {
		token, err := s.Sealing.SealToken("pending login", forged)
		f.want("seal", err, nil)
		f.want(name, f.resume("ada", token, e.RecoveryCodes[0]), contract.ErrPendingLoginExpired())
	}
	f.want("the genuine token", f.resume("ada", genuine, e.RecoveryCodes[0]), nil)
}

func TestSecondFactor_WrongCodesAreThrottled(t *testing.T) {
	t.Parallel()
	_, f, e := enrolledServer(t)
	limits, throttled := auth.DefaultLoginThrottle(), &session.Error{Code: session.CodeThrottled}
	for subnet := range limits.PerAccount / limits.PerUser {
		f.from.Address = netip.AddrFrom4([4]byte{10, 0, byte(subnet), 1})
		var token string
		for range limits.PerUser / 2 {
			token = f.begin() // the right password neither counts, nor resets a counter, nor makes the network known
			f.want("a code with the token", f.resume("ada", token, "wrong"), contract.ErrWrongSecondFactor())
			f.want("a code with the password", f.logIn("wrong"), contract.ErrWrongSecondFactor())
		}
		f.want("the right code at that address", f.resume("ada", token, e.RecoveryCodes[0]), throttled)
	}
	f.from.Address = netip.MustParseAddr("192.0.2.1")
	f.want("the right code from a new network", f.logIn(e.RecoveryCodes[0]), contract.ErrAccountThrottled(0))
}

// A password change needs no second factor, so a thief of a session and the password must gain no guesses from it.
func TestSecondFactor_OwnPasswordChangeKeepsThrottle(t *testing.T) {
	t.Parallel()
	s, f, e := enrolledServer(t)
	limits, thief := auth.DefaultLoginThrottle(), netip.MustParseAddr("192.0.2.1")
	changePassword := func() {
		t.Helper()
		call := e.Call
		call.Address = thief
		_, err := s.UpdateUser(t.Context(), call, "ada",
			session.UserChange{CurrentPassword: new(factorPassword), Password: new(factorPassword)})
		f.want("change the password", err, nil)
	}
	for guess := range limits.PerAccount {
		if guess == limits.PerAccount/2 {
			changePassword()
		}
		f.from.Address = netip.AddrFrom4([4]byte{10, 0, byte(guess), 1})
		f.want("a guess within the limit", f.logIn("wrong"), contract.ErrWrongSecondFactor())
	}
	f.from.Address = netip.MustParseAddr("198.51.100.1")
	f.want("a guess from a new network", f.logIn("wrong"), contract.ErrAccountThrottled(0))
	f.from.Address = thief
	f.want("a guess from the network of the change", f.logIn("wrong"), contract.ErrAccountThrottled(0))
}

func TestSecondFactor_ChangesNeedRecentPasswordLogin(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Passphrase: olderPassphrase})
	f, earlier := newFactorFixture(t, s), s.AddUser(t, "ada", factorPassword)
	e := nodetest.EnrollTOTP(t, s, "ada", factorPassword)
	if s.HasSession(earlier) {
		t.Error("a session that needed only the password has survived the enrollment")
	}
	wantRejected := func(who string, c contract.Call, code session.Code) {
		t.Helper()
		_, begin := s.BeginEnrollment(t.Context(), c)
		finish := s.FinishEnrollment(t.Context(), c, session.SecondFactorProof{})
		_, replace := s.ReplaceRecoveryCodes(t.Context(), c)
		for _, err := range []error{begin, finish, replace, s.RemoveSecondFactor(t.Context(), c, contract.FactorTOTP)} {
			f.want(who, err, &session.Error{Code: code})
		}
	}
	at := func(issued session.IssuedSession, err error) contract.Call {
		f.want("get a key", err, nil)
		return contract.Call{Key: issued.Key, Audience: issued.Audience}
	}
	trusted := session.Login{User: "ada", Trusted: true, Site: "example.com"}
	wantRejected("a trusted login", at(s.Login(t.Context(), byOperator, trusted)), session.CodeForbidden)
	wantRejected("a delegated session", at(s.Delegate(t.Context(), e.Call, session.DelegationRequest{Label: "script"})),
		session.CodeForbidden)
	f.want("advance", s.Log.Advance(contract.RecentLogin+time.Second), nil)
	wantRejected("an old login", e.Call, session.CodeReauthenticate)

	recent := at(s.Reauthenticate(t.Context(), e.Call, session.ReauthCredentials{
		Password: factorPassword, SecondFactor: session.SecondFactorProof{Code: e.RecoveryCodes[0]},
	}))
	codes, err := s.ReplaceRecoveryCodes(t.Context(), recent)
	f.want("replace the recovery codes", err, nil)
	f.want("a replaced code", f.logIn(e.RecoveryCodes[1]), contract.ErrWrongSecondFactor())
	f.want("a new code", f.logIn(codes[0]), nil)
	f.want("remove the app", s.RemoveSecondFactor(t.Context(), recent, contract.FactorTOTP), nil)
	f.want("the password alone", f.logIn(""), nil)
}

// The factors of a directory user need no account, which would replace the roles of the user's groups.
func TestSecondFactor_OfDirectoryUserSurvivesResealAndRestore(t *testing.T) {
	t.Parallel()
	const newer = "a newer passphrase for tests"
	directory := []auth.Authenticator{adminDirectory{}}
	s := nodetest.New(t, nodetest.Options{Passphrase: olderPassphrase, Authenticators: directory})
	f, e := newFactorFixture(t, s), nodetest.EnrollTOTP(t, s, "ada", factorPassword)
	f.want("let all sessions expire", s.Log.Advance(48*time.Hour), nil)

	s = nodetest.New(t, nodetest.Options{Before: s, Passphrase: newer, PreviousPassphrases: []string{olderPassphrase}})
	resealed := 0
	for cursor, more := "", true; more; more = cursor != "" {
		page, err := s.Reseal(t.Context(), byOperator, cursor)
		f.want("reseal", err, nil)
		cursor, resealed = page.NextCursor, resealed+page.Count
	}
	saved, err := s.Backup(t.Context(), byOperator)
	f.want("start a backup", err, nil)
	defer saved.Release()
	var file bytes.Buffer
	f.want("write the backup", saved.WriteBackup(&file), nil)

	s = nodetest.New(t, nodetest.Options{Passphrase: newer, Authenticators: directory})
	f.want("pass the time of the backup", s.Log.Advance(72*time.Hour), nil)
	_, err = s.Restore(t.Context(), byOperator, &file, session.RestoreOptions{Sessions: session.DropSessions})
	f.want("restore", err, nil)
	f.want("let the cleanup run", s.Log.Advance(time.Hour), nil)
	f = newFactorFixture(t, s)
	proof := session.SecondFactorProof{Token: f.begin(), Code: nodetest.TOTPCode(e.Secret, s.Now())}
	issued, err := s.Login(t.Context(), f.from, session.Login{User: "ada", SecondFactor: proof})
	f.want("a login with the app", err, nil)
	f.from.Key = issued.Key
	if got, err := s.Peek(t.Context(), f.from); err != nil || got.Roles[0] != session.RoleAdmin || resealed != 1 {
		t.Errorf("got the roles %v, %v, and %d resealed values; want admin and 1", got.Roles, err, resealed)
	}
}

func TestSecondFactor_SecretsAreNotStoredInClear(t *testing.T) {
	t.Parallel()
	s, f, e := enrolledServer(t)
	state, err := s.Log.Snapshot()
	f.want("write a snapshot", err, nil)
	raw, _ := base32.StdEncoding.DecodeString(e.Secret)
	code := e.RecoveryCodes[0]
	for _, secret := range []string{e.Secret, string(raw), code, strings.ToUpper(strings.ReplaceAll(code, "-", ""))} {
		if bytes.Contains(state, []byte(secret)) || !bytes.Contains(state, []byte("$argon2id$")) {
			t.Errorf("the snapshot contains %q, or is not readable", secret)
		}
	}
}
