package servicetest_test

import (
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// tokenizerPolicy creates the policy for QueryCommander's sessions from its preset.
func (e *env) tokenizerPolicy() {
	e.Helper()
	p, ok := contract.Preset(contract.PresetTokenizer)
	if !ok {
		e.Fatalf("there is no preset %q", contract.PresetTokenizer)
	}
	e.policy(p.Name, contract.PolicyAsChange(p))
}

// tokenUser creates an account that logs in under that policy.
func (e *env) tokenUser() {
	e.Helper()
	e.newUser(
		session.NewUser{
			Name:     "ada",
			Password: password("ada"),
			Policies: []string{contract.PresetTokenizer, session.DefaultPolicyName},
		},
	)
}

func (e *env) loginWith(c contract.Call, l session.Login) session.IssuedSession {
	e.Helper()
	if c.Key.IsZero() {
		c.Address = clientAddr
	}
	i, err := e.tryLogin(c, l)
	e.ok("log in as "+l.User, err)
	return i
}

// tryLogin logs in with the user's password. If the login has attributes, the admin sends it and presents the user's
// key, as QueryCommander would.
func (e *env) tryLogin(c contract.Call, l session.Login) (session.IssuedSession, error) {
	e.Helper()
	if len(l.Attributes)+len(l.Sealed) > 0 {
		user := c
		c = e.admin
		if !user.Key.IsZero() {
			c.Subject = &session.PresentedKey{Key: user.Key, Address: user.Address}
		}
	}
	if l.Password == "" {
		l.Password = password(strings.ToLower(l.User))
	}
	return e.s.Login(e.Context(), c, l)
}

// wantSealed checks a session's plaintext and sealed attributes on every service.
func (e *env) wantSealed(what string, i session.IssuedSession, open, sealed string) {
	e.Helper()
	c := e.wantValid(what, i)
	e.wantAttributes(what+", in the clear", c.Attributes, open)
	e.wantAttributes(what+", sealed", c.Sealed, sealed)
	hidden, err := e.other.Peek(e.Context(), e.asAdmin(i))
	e.ok(what+", looked at by an admin", err)
	e.wantAttributes(what+", as an admin sees it", hidden.Attributes, open)
	if len(hidden.Sealed) != 0 {
		e.Errorf("%s: an admin sees %v", what, hidden.Sealed)
	}
}

const (
	secretCredentials = `{"password":"tiger","username":"scott"}`
	otherCredentials  = `{"password":"lion","username":"scott"}`
	noneSealed        = "null"
)

func credentialsAreSealed(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	i := e.loginWith(
		contract.Call{},
		session.Login{User: "ada", Attributes: values("credentials", secretCredentials, "role", `"dba"`)},
	)
	e.wantAttributes("issued", i.Attributes, `{"role":"dba"}`)
	e.wantAttributes("issued, sealed", i.Sealed, `{"credentials":`+secretCredentials+`}`)
	e.wantSealed("at login", i, `{"role":"dba"}`, `{"credentials":`+secretCredentials+`}`)
	list, err := e.s.GetSession(e.Context(), e.admin, i.ID)
	e.ok("get it by id", err)
	e.wantAttributes("by its id", list.Attributes, `{"role":"dba"}`)

	patch := func(p session.AttributePatch, ifMatch *uint64) (session.CheckResult, error) {
		return e.other.PatchAttributes(e.Context(), e.asAdmin(i), p, ifMatch)
	}
	c, err := patch(patchOf("credentials", otherCredentials, "role", `"guest"`), &i.AttributesVersion)
	e.ok("patch both", err)
	e.wantAttributes("as patched", c.Attributes, `{"role":"guest"}`)
	e.wantSealed("patched", i, `{"role":"guest"}`, `{"credentials":`+otherCredentials+`}`)
	if c.AttributesVersion <= i.AttributesVersion {
		e.Errorf("version %d after %d", c.AttributesVersion, i.AttributesVersion)
	}
	_, err = patch(patchOf("credentials", secretCredentials), &i.AttributesVersion)
	e.wantCode("If-Match of an old version", err, session.CodeVersionMismatch)
	_, err = e.s.PatchAttributes(e.Context(), with(i), patchOf("credentials", secretCredentials), nil)
	e.wantCode("the bearer, where services write", err, session.CodeForbidden)
	e.wantSealed("after rejections", i, `{"role":"guest"}`, `{"credentials":`+otherCredentials+`}`)
	_, err = patch(patchOf("role", "null"), &c.AttributesVersion)
	e.ok("patch the other", err)
	e.wantSealed("after a patch of another", i, `{}`, `{"credentials":`+otherCredentials+`}`)
	_, err = e.s.SealAttributes(e.Context(), e.asAdmin(i), patchOf("credentials", secretCredentials), nil)
	e.ok("seal by name", err)
	e.wantSealed("sealed by name", i, `{}`, `{"credentials":`+secretCredentials+`}`)
	_, err = patch(patchOf("credentials", "null"), nil)
	e.ok("delete", err)
	e.wantSealed("deleted", i, `{}`, noneSealed)

	long := `"` + strings.Repeat("x", contract.DefaultAttributeLimits().MaxSealedBytes()-2) + `"`
	_, err = patch(patchOf("credentials", long[:len(long)-1]+`y"`, "role", "1"), nil)
	e.wantCode("credentials too long to be sealed", err, session.CodeTooLarge)
	e.wantSealed("after that", i, `{}`, noneSealed)
	_, err = patch(patchOf("credentials", long), nil)
	e.ok("credentials as long as can be sealed", err)
	_, err = e.tryLogin(
		contract.Call{},
		session.Login{User: "ada", Attributes: values("credentials", long[:len(long)-1]+`y"`)},
	)
	e.wantCode("a login with credentials too long to be sealed", err, session.CodeTooLarge)
	_, err = e.s.PatchAttributes(
		e.Context(),
		contract.Call{
			Key:     e.admin.Key,
			Address: clientAddr,
			Subject: &session.PresentedKey{Key: e.loginWith(contract.Call{}, session.Login{User: "ada"}).Key},
		},
		session.AttributePatch{"credentials": []byte(`{"`)},
		nil,
	)
	e.wantCode("no JSON", err, session.CodeInvalid)
}

func credentialsOfOthers(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	open := `{"credentials":` + secretCredentials + `}`
	given := values("credentials", secretCredentials)
	elsewhere := e.loginWith(
		contract.Call{},
		session.Login{User: "ada", Policy: session.DefaultPolicyName, Attributes: given},
	)
	e.wantSealed("under another policy", elsewhere, open, noneSealed)
	trusted := e.trustedLogin(session.Login{User: "bob", Policy: contract.PresetTokenizer, Attributes: given})
	e.wantSealed("of a trusted login", trusted, open, noneSealed)
	_, err := e.s.PatchAttributes(e.Context(), e.asAdmin(trusted), patchOf("credentials", otherCredentials), nil)
	e.ok("patch them", err)
	e.wantSealed("patched", trusted, `{"credentials":`+otherCredentials+`}`, noneSealed)

	early := e.trustedLogin(session.Login{User: "ada", Policy: contract.PresetTokenizer, Attributes: given})
	proved, err := e.s.Reauthenticate(e.Context(), with(early), session.ReauthCredentials{Password: password("ada")})
	e.ok("prove the user", err)
	e.wantSealed("in the clear from before", proved, open, noneSealed)
	_, err = e.other.PatchAttributes(e.Context(), e.asAdmin(proved), patchOf("credentials", otherCredentials), nil)
	e.ok("patch after the proof", err)
	e.wantSealed("written again", proved, `{}`, `{"credentials":`+otherCredentials+`}`)
	_, err = e.s.PatchAttributes(e.Context(), e.asAdmin(trusted), patchOf("credentials", "null"), nil)
	e.ok("delete what is in the clear", err)
	e.wantSealed("deleted", trusted, `{}`, noneSealed)
}

func credentialsCarriedOver(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	sealed := func(v string) string { return `{"credentials":` + v + `}` }
	first := e.loginWith(
		contract.Call{},
		session.Login{
			User:       "ada",
			Policy:     session.DefaultPolicyName,
			Attributes: values("credentials", secretCredentials, "a", "1"),
		},
	)
	second := e.loginWith(with(first), session.Login{User: "ada"})
	e.wantInvalid("the session before", first)
	e.wantSealed("from the clear", second, `{"a":1}`, sealed(secretCredentials))
	third := e.loginWith(with(second), session.Login{User: "ada"})
	e.wantSealed("carried over", third, `{"a":1}`, sealed(secretCredentials))
	fourth := e.loginWith(with(third), session.Login{User: "ada", Attributes: values("credentials", otherCredentials)})
	e.wantSealed("the login's own", fourth, `{"a":1}`, sealed(otherCredentials))
	fifth := e.loginWith(with(fourth), session.Login{User: "ada", Policy: session.DefaultPolicyName})
	e.wantSealed("sealed values stay sealed under another policy", fifth, `{"a":1}`, sealed(otherCredentials))
	sixth := e.loginWith(
		with(fifth),
		session.Login{User: "ada", Policy: session.DefaultPolicyName, Attributes: values("credentials", secretCredentials)},
	)
	e.wantSealed(
		"the login's own, under another policy",
		sixth,
		`{"a":1,"credentials":`+secretCredentials+`}`,
		noneSealed,
	)

	requested := session.Login{User: "ada", IdempotencyKey: "one", Attributes: values("credentials", secretCredentials)}
	made := e.loginWith(contract.Call{}, requested)
	again := e.loginWith(contract.Call{}, requested)
	if again.ID != made.ID {
		e.Errorf("a repeated login created another session")
	}
	e.wantSealed("repeated", again, `{}`, sealed(secretCredentials))
	requested.Attributes = values("credentials", otherCredentials)
	other := e.loginWith(contract.Call{}, requested) // nothing is stored by which sealed values could be compared
	e.wantSealed("repeated with others", other, `{}`, sealed(secretCredentials))
	requested.Attributes = values("another", otherCredentials)
	_, err := e.tryLogin(contract.Call{}, requested)
	e.wantCode("repeated without any", err, session.CodeOf(contract.ErrIdempotencyKeyReused()))
}

// tokenizerTimeline checks QueryCommander's rule: twenty minutes after the last use, not counting peeks. The policy's
// touch window is one second.
func tokenizerTimeline(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	i := e.loginWith(contract.Call{}, session.Login{User: "ada"})
	if n := len(i.Key.Reveal()); n != 64 || i.IdleTimeout != 20*time.Minute ||
		!near(i.ExpiresAt, i.CreatedAt.Add(20*time.Minute), time.Millisecond) {
		e.Errorf("a key of %d digits, idle timeout %v, created %v, expires %v", n, i.IdleTimeout, i.CreatedAt, i.ExpiresAt)
	}
	passed := time.Duration(0)
	at := func(t time.Duration) { // since the login, which took a moment
		e.Helper()
		e.advance(t - passed)
		passed = t
	}
	const slack = 10 * time.Second
	for _, minute := range []time.Duration{19, 38} {
		at(minute * time.Minute)
		c := e.use("a use", i)
		if !near(c.ExpiresAt, c.LastUsedAt.Add(20*time.Minute), time.Second) ||
			!near(c.LastUsedAt, i.CreatedAt.Add(minute*time.Minute), slack) {
			e.Errorf(
				"used at %v, recorded %v, expires %v",
				minute*time.Minute,
				c.LastUsedAt.Sub(i.CreatedAt),
				c.ExpiresAt.Sub(i.CreatedAt),
			)
		}
	}
	at(57 * time.Minute)
	before := e.wantValid("a look at 57", i)
	after := e.wantValid("another look", i)
	if !after.ExpiresAt.Equal(before.ExpiresAt) || !near(after.ExpiresAt, i.CreatedAt.Add(58*time.Minute), slack) {
		e.Errorf("looks extend: %v, then %v", before.ExpiresAt.Sub(i.CreatedAt), after.ExpiresAt.Sub(i.CreatedAt))
	}
	at(58*time.Minute - slack)
	e.wantValid("ten seconds before its end", i)
	at(58*time.Minute + slack)
	e.wantInvalid("after it", i)

	one := e.loginWith(contract.Call{}, session.Login{User: "ADA"})
	two := e.loginWith(contract.Call{Address: otherAddr}, session.Login{User: "ada"})
	e.wantInvalid("the first of two logins", one)
	_, err := e.other.Logout(e.Context(), contract.Call{Key: two.Key, Address: otherAddr})
	e.ok("log out", err)
	e.wantInvalid("after logout", two)
}
