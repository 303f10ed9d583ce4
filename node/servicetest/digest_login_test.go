package servicetest_test

import (
	"crypto/md5"
	"encoding/hex"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func keyFormats(e *env) {
	for _, format := range session.KeyFormats() {
		e.policy("web", session.PolicyChange{KeyFormat: ptr(format), RotateGrace: ptr(time.Minute)})
		i := e.loginUnder("ada lovelace:?", "web")
		if i.Key.Format() != format || !i.Key.MatchesSessionNumber(i.Number) {
			e.Errorf("a key of format %q for number %d, want %q", i.Key.Format(), i.Number, format)
		}
		parsed, err := session.ParseKey(i.Key.Reveal())
		e.ok("parse the key", err)
		i.Key = parsed
		e.wantValid("a key of format "+string(format), i)
		next := e.rotate("rotate it", i)
		if next.Key.Format() != format {
			e.Errorf("its successor has format %q", next.Key.Format())
		}
		again, err := e.other.Rotate(e.Context(), with(i))
		e.ok("rotate it again", err)
		if again.Key != next.Key {
			e.Errorf("it has two successors")
		}
		e.wantValid("the successor", next)
		if format == session.KeyWS {
			wrong := i
			wrong.Key = next.Key.WithSessionNumber(i.Number + 1)
			e.wantInvalid("a key that names another session", wrong)
			_, err := e.s.Logout(e.Context(), with(wrong))
			e.ok("log it out", err)
			e.wantValid("after that", next)
		}
		l := session.Login{User: "bob", Trusted: true, Policy: "web", IdempotencyKey: string(format)}
		_, err = e.s.Login(e.Context(), e.admin, l)
		e.ok("log in", err)
		repeated, err := e.s.Login(e.Context(), e.admin, l)
		e.ok("log in again", err)
		if repeated.Key.Format() != format {
			e.Errorf("a repeated login returns format %q", repeated.Key.Format())
		}
		e.wantValid("the repeated login's", repeated)
	}
}

func boundLogin(e *env) {
	_, err := e.s.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, BindAddress: true})
	e.wantCode("without an address", err, session.CodeInvalid)
	i := e.trustedLogin(session.Login{User: "ada", BindAddress: true, ClientAddress: clientAddr})
	e.wantValid("at its address", i)
	_, err = e.s.Check(e.Context(), contract.Call{Key: i.Key, Address: otherAddr})
	e.wantCode("at another", err, session.CodeUnauthenticated)
	next := e.rotate("rotate", i)
	_, err = e.s.Check(e.Context(), contract.Call{Key: next.Key, Address: otherAddr})
	e.wantCode("at another, after rotation", err, session.CodeUnauthenticated)
}

func hexMD5(text string) string {
	sum := md5.Sum([]byte(text))
	return hex.EncodeToString(sum[:])
}

func digests(e *env) {
	e.newUser(session.NewUser{Name: "ada", Password: password("ada"), MD5Login: true})
	e.user("bob")
	login := func(user string, d session.PasswordDigest) error {
		_, err := e.other.Login(e.Context(), contract.Call{Address: clientAddr}, session.Login{User: user, Digest: &d})
		return err
	}
	e.ok("by MD5", login("ada", session.PasswordDigest{MD5: hexMD5(password("ada"))}))
	e.ok("by MD5 in upper case", login("ADA", session.PasswordDigest{MD5: strings.ToUpper(hexMD5(password("ada")))}))
	e.wantCode("a wrong MD5", login("ada", session.PasswordDigest{MD5: hexMD5("wrong")}), session.CodeUnauthenticated)
	e.wantCode("a user that may not", login("bob", session.PasswordDigest{MD5: hexMD5(password("bob"))}),
		session.CodeUnauthenticated)
	response := func(c contract.Challenge, p string) session.PasswordDigest {
		return session.PasswordDigest{Challenge: c.Text, Response: hexMD5(c.Text + hexMD5(p))}
	}
	challenge := func() contract.Challenge {
		e.Helper()
		c, err := e.s.IssueChallenge(e.Context(), contract.Call{})
		e.ok("issue a challenge", err)
		return c
	}
	c := challenge()
	if !c.ExpiresAt.Equal(c.IssuedAt.Add(contract.ChallengeLifetime)) {
		e.Errorf("issued at %v, expires at %v", c.IssuedAt, c.ExpiresAt)
	}
	e.ok("by challenge", login("ada", response(c, password("ada"))))
	e.wantCode("the same challenge again", login("ada", response(c, password("ada"))), session.CodeUnauthenticated)
	e.wantCode("a wrong response", login("ada", response(challenge(), "wrong")), session.CodeUnauthenticated)
	forged := challenge()
	forged.Text = forged.Text[:len(forged.Text)-1] + "x"
	e.wantCode("a forged challenge", login("ada", response(forged, password("ada"))), session.CodeUnauthenticated)
	e.wantCode(
		"no challenge",
		login("ada", response(contract.Challenge{Text: "c0:nonsense"}, password("ada"))),
		session.CodeUnauthenticated,
	)
	e.update("another password", "ada", session.UserChange{Password: ptr("another password")})
	e.wantCode("by the old MD5", login("ada", session.PasswordDigest{MD5: hexMD5(password("ada"))}),
		session.CodeUnauthenticated)
	e.ok("by the new MD5", login("ada", session.PasswordDigest{MD5: hexMD5("another password")}))
	e.update("allow it", "bob", session.UserChange{MD5Login: ptr(true)})
	e.wantCode(
		"before the next password login",
		login("bob", session.PasswordDigest{MD5: hexMD5(password("bob"))}),
		session.CodeUnauthenticated,
	)
	e.login("bob")
	e.ok("after it", login("bob", session.PasswordDigest{MD5: hexMD5(password("bob"))}))
	if u := e.update("forbid it", "bob", session.UserChange{MD5Login: ptr(false)}); u.MD5Login {
		e.Errorf("it is allowed still")
	}
	e.wantCode("after that", login("bob", session.PasswordDigest{MD5: hexMD5(password("bob"))}),
		session.CodeUnauthenticated)
	old := challenge()
	e.advance(contract.ChallengeLifetime + time.Second)
	err := login("ada", response(old, "another password"))
	e.wantCode("an old challenge", err, session.CodeUnauthenticated)
	if fieldOf(err) != contract.FieldChallenge {
		e.Errorf("the error is about %q", fieldOf(err))
	}
}

func credentials(e *env) {
	e.user("root", session.RoleAdmin)
	e.newUser(session.NewUser{Name: "ada", Password: password("ada"), MD5Login: true})
	call := func(user, p string) contract.Call {
		return contract.Call{Address: clientAddr, Credentials: &contract.Credentials{User: user, Password: p}}
	}
	id, err := e.other.Identify(e.Context(), call("ADA", password("ada")))
	e.ok("identify", err)
	if id.User != "ada" || len(id.Roles) != 1 || id.Roles[0] != session.RoleUser {
		e.Errorf("identified %+v", id)
	}
	_, err = e.s.Identify(
		e.Context(),
		contract.Call{
			Address:     clientAddr,
			Credentials: &contract.Credentials{User: "ada", Digest: &session.PasswordDigest{MD5: hexMD5(password("ada"))}},
		},
	)
	e.ok("identify by MD5", err)
	i := e.login("ada")
	id, err = e.s.Identify(e.Context(), with(i))
	e.ok("identify by key", err)
	if id.User != "ada" {
		e.Errorf("identified %+v", id)
	}
	_, err = e.s.Identify(e.Context(), call("ada", "wrong"))
	e.wantCode("wrong credentials", err, session.CodeUnauthenticated)
	_, err = e.s.Identify(e.Context(), contract.Call{})
	e.wantCode("none", err, session.CodeUnauthenticated)
	both := call("ada", password("ada"))
	both.Key = i.Key
	_, err = e.s.Identify(e.Context(), both)
	e.wantCode("beside a key", err, session.CodeInvalid)
	_, err = e.s.Check(e.Context(), call("ada", password("ada")))
	e.wantCode("check a session of its own", err, session.CodeInvalid)
	_, err = e.s.ListUsers(e.Context(), call("ada", password("ada")), session.PageRequest{})
	e.wantCode("a user acts as admin", err, session.CodeForbidden)
	_, err = e.s.ListUsers(e.Context(), call("root", password("root")), session.PageRequest{})
	e.ok("an admin does", err)
	done, err := e.s.RevokeUserSessions(e.Context(), call("ada", password("ada")), "ada", session.UserSessionFilter{})
	e.ok("end the own sessions", err)
	if done.Count != 1 {
		e.Errorf("ended %d", done.Count)
	}
	e.wantInvalid("ended by credentials", i)
}

func revokeNumbers(e *env) {
	e.policy("keys", session.PolicyChange{PermanentAllowed: ptr(true)})
	e.user("bob")
	var all []session.IssuedSession
	for range 4 {
		all = append(all, e.trustedLogin(session.Login{User: "ada"}))
	}
	all = append(all, e.trustedLogin(session.Login{User: "ada", Policy: "keys", Permanent: true}))
	_, err := e.s.RevokeUserSessions(e.Context(), with(e.login("bob")), "ada",
		session.UserSessionFilter{Numbers: []uint64{1}})
	e.wantCode("another user's", err, session.CodeForbidden)
	_, err = e.s.RevokeUserSessions(
		e.Context(),
		e.admin,
		"ada",
		session.UserSessionFilter{Numbers: []uint64{1}, Permanent: true},
	)
	e.wantCode("numbers and more", err, session.CodeInvalid)
	done, err := e.other.RevokeUserSessions(
		e.Context(),
		with(all[0]),
		"ada",
		session.UserSessionFilter{Numbers: []uint64{all[1].Number, all[4].Number, 999, all[1].Number}},
	)
	e.ok("by their user", err)
	if done.Count != 2 {
		e.Errorf("ended %d", done.Count)
	}
	for n, i := range all {
		if n == 1 || n == 4 {
			e.wantInvalid("named", i)
		} else {
			e.wantValid("not named", i)
		}
	}
	done, err = e.s.RevokeUserSessions(
		e.Context(),
		with(all[0]),
		"ada",
		session.UserSessionFilter{Numbers: []uint64{all[0].Number, all[2].Number}},
	)
	e.ok("the own too", err)
	if done.Count != 2 {
		e.Errorf("ended %d", done.Count)
	}
	e.wantInvalid("the own", all[0])
	e.wantValid("the last", all[3])
}

func resealing(e *env) {
	e.newUser(session.NewUser{Name: "ada", Password: password("ada"), MD5Login: true})
	e.user("app", session.RoleService)
	i, err := e.s.Login(
		e.Context(),
		with(e.login("app")),
		session.Login{User: "ada", Trusted: true, Sealed: values("s", "1")},
	)
	e.ok("log in", err)
	for cursor := ""; ; {
		out, err := e.s.Reseal(e.Context(), e.admin, cursor)
		e.ok("reseal", err)
		cursor = out.NextCursor
		if out.Count != 0 || out.Left != 0 {
			e.Errorf("resealed %d, left %d, of what has the present key", out.Count, out.Left)
		}
		if cursor == "" {
			break
		}
	}
	_, err = e.s.Reseal(e.Context(), with(i), "")
	e.wantCode("by a user", err, session.CodeForbidden)
	e.wantAttributes("after it", e.wantValid("a look", i).Sealed, `{"s":1}`)
}
