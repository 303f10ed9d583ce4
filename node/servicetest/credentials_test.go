package servicetest_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// credentialsText is in all credentials of the following: a log that keeps it anywhere keeps a secret in the clear.
const credentialsText = "tiger-in-the-clear-4711"

// openText is in attributes that are kept in the clear beside them: a search that does not find it searches the wrong
// place.
const openText = "beside-the-tiger-4712"

func markedCredentials(n string) session.Attributes {
	return values("credentials", `{"password":"`+credentialsText+n+`"}`, "role", `"`+openText+`"`)
}

// useCredentials gives credentials in every way: at log-in, by a patch, under an Idempotency-Key, carried over, and in
// requests that are refused.
func useCredentials(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	e.loginWith(session.Call{}, session.Login{User: "ada", IdempotencyKey: "once", Attributes: markedCredentials("a")})
	i := e.loginWith(
		session.Call{},
		session.Login{User: "ada", IdempotencyKey: "once", Attributes: markedCredentials("b")},
	)
	i = e.loginWith(with(i), session.Login{User: "ada", Attributes: markedCredentials("c")})
	i = e.loginWith(with(i), session.Login{User: "ada"})
	c, err := e.s.PatchAttributes(e.Context(), e.asAdmin(i), session.AttributePatch(markedCredentials("d")), nil)
	e.ok("patch", err)
	_, err = e.s.PatchAttributes(
		e.Context(),
		e.asAdmin(i),
		session.AttributePatch(markedCredentials("e")),
		&i.AttributesVersion,
	)
	e.code("an old If-Match", err, session.CodeVersionMismatch)
	_, err = e.s.PatchAttributes(e.Context(), with(i), session.AttributePatch(markedCredentials("f")), nil)
	e.code("the bearer, where services write", err, session.CodeForbidden)
	_, err = e.tryLogin(session.Call{}, session.Login{User: "ada", Password: "wrong", Attributes: markedCredentials("g")})
	e.code("a wrong password", err, session.CodeUnauthenticated)
	_, err = e.tryLogin(session.Call{}, session.Login{User: "ada", Permanent: true, Attributes: markedCredentials("h")})
	e.code("a permanent session, which the policy does not allow", err, session.CodeForbidden)
	_, err = e.s.Logout(
		e.Context(),
		with(e.loginWith(session.Call{}, session.Login{User: "ada", Attributes: markedCredentials("i")})),
	)
	e.ok("log out", err)
	_, err = e.s.PatchAttributes(e.Context(), e.asAdmin(i), session.AttributePatch(markedCredentials("j")), nil)
	e.code("a session that has ended", err, session.CodeUnauthenticated)
	i = e.loginWith(session.Call{}, session.Login{User: "ada", Attributes: markedCredentials("k")})
	e.wantSealed(
		"at last",
		i,
		`{"role":"`+openText+`"}`,
		`{"credentials":`+string(markedCredentials("k")["credentials"])+`}`,
	)
	if c.AttributesVersion == 0 {
		e.Errorf("the patch has made no version")
	}
}

// refuseCredentials holds a log without any safe password to what it says of credentials, and to doing nothing of what
// it refuses.
func refuseCredentials(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	refused := func(what string, err error) {
		e.Helper()
		var told *session.Error
		if !errors.As(err, &told) || told.Code != session.CodeConflict || told.Field != "attributes" ||
			!strings.Contains(told.Message, "encryption.passphrase") {
			e.Errorf("%s: %v", what, err)
		}
	}
	i := e.loginWith(session.Call{}, session.Login{User: "ada", Attributes: values("a", "1")})
	_, err := e.tryLogin(with(i), session.Login{User: "ada", Attributes: markedCredentials("a")})
	refused("a log-in", err)
	_, err = e.other.PatchAttributes(e.Context(), e.asAdmin(i), session.AttributePatch(markedCredentials("b")), nil)
	refused("a patch", err)
	_, err = e.tryLogin(with(i), session.Login{User: "ada", Sealed: markedCredentials("c")})
	if told := (*session.Error)(nil); !errors.As(err, &told) || told.Code != session.CodeConflict ||
		told.Field != "sealed_attributes" {
		e.Errorf("a log-in that asks for sealing: %v", err)
	}
	if c := e.alive("after refusals", i); c.AttributesVersion != i.AttributesVersion || text(c.Attributes) != `{"a":1}` {
		e.Errorf("after refusals: version %d after %d, %s", c.AttributesVersion, i.AttributesVersion, text(c.Attributes))
	}
	_, err = e.s.PatchAttributes(
		e.Context(),
		e.asAdmin(i),
		session.AttributePatch{"credentials": json.RawMessage("null"), "a": json.RawMessage("2")},
		nil,
	)
	e.ok("a deletion, which seals nothing", err)
	e.wantSealed("after it", i, `{"a":2}`, noneSealed)

	elsewhere := e.loginWith(
		session.Call{},
		session.Login{User: "ada", Policy: session.DefaultPolicyName, Attributes: values("credentials", "1")},
	)
	_, err = e.s.Login(e.Context(), with(elsewhere), session.Login{User: "ada", Password: password("ada")})
	refused("a log-in that would carry them over", err)
	e.wantSealed("the session in whose place it would have come", elsewhere, `{"credentials":1}`, noneSealed)
	next := e.loginWith(with(elsewhere), session.Login{User: "ada", Policy: session.DefaultPolicyName})
	e.wantSealed("carried over under a policy that seals none", next, `{"credentials":1}`, noneSealed)
}

// keepCredentialsPlain holds a log that was told not to seal credentials to that.
func keepCredentialsPlain(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	i := e.loginWith(session.Call{}, session.Login{User: "ada", Attributes: values("credentials", secretCredentials)})
	e.wantSealed("at log-in", i, `{"credentials":`+secretCredentials+`}`, noneSealed)
	_, err := e.other.PatchAttributes(e.Context(), e.asAdmin(i), patchOf("credentials", otherCredentials), nil)
	e.ok("patch", err)
	next := e.loginWith(with(i), session.Login{User: "ada"})
	e.wantSealed("carried over", next, `{"credentials":`+otherCredentials+`}`, noneSealed)
}

// TestCredentialsAreKeptNowhere searches what nodes have on their disks, and what a store holds, after credentials came
// to them in every way.
func TestCredentialsAreKeptNowhere(t *testing.T) {
	t.Parallel()
	t.Run("raft", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		t.Run("use", func(t *testing.T) {
			useCredentials(newEnv(t, raft(1)(t, func(c *node.Config) {
				c.Cluster.Dir, c.Audit.File, c.Audit.Nodes = dir, filepath.Join(dir, "audit.log"), "all"
			})))
		})
		var held [][]byte
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			data, err := os.ReadFile(path)
			held = append(held, data)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		wantNoCredentials(t, held)
	})
	t.Run("store", func(t *testing.T) {
		t.Parallel()
		clock := newClock()
		store := memory.New(clock.Wall)
		useCredentials(newEnv(t, overMemory(t, clock, store)))
		var held [][]byte
		for _, r := range store.Save() {
			held = append(held, r.Value)
		}
		wantNoCredentials(t, held)
	})
}

// wantNoCredentials wants none in what is held, and to find there what was written beside them.
func wantNoCredentials(t *testing.T, held [][]byte) {
	t.Helper()
	all := bytes.Join(held, nil)
	if bytes.Contains(all, []byte(credentialsText)) {
		t.Error("credentials are kept in the clear")
	}
	if !bytes.Contains(all, []byte(openText)) {
		t.Error("the search does not find what is kept in the clear")
	}
}

func TestCredentialsWithoutASafePassword(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]starter{"raft": raft(1), "store": inMemory} {
		for _, c := range []struct {
			name    string
			sealing auth.Sealing
			run     func(*env)
		}{
			{"none", auth.Sealing{}, refuseCredentials},
			{"none, not to be sealed", auth.Sealing{PlainCredentials: true}, keepCredentialsPlain},
			{"not to be sealed", auth.Sealing{PlainCredentials: true, Password: safePassword, Params: cheap()},
				keepCredentialsPlain},
		} {
			t.Run(name+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				c.run(newEnv(t, start(t, func(n *node.Config) { n.Sealing = c.sealing })))
			})
		}
	}
}
