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
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// credentialsText occurs in all test credentials. A log that contains it stores a secret in plaintext.
const credentialsText = "tiger-in-the-clear-4711"

// openText occurs in plaintext attributes next to them, to prove that a search looks in the right place.
const openText = "beside-the-tiger-4712"

func markedCredentials(n string) session.Attributes {
	return values("credentials", `{"password":"`+credentialsText+n+`"}`, "role", `"`+openText+`"`)
}

// useCredentials supplies credentials in every way: at login, by a patch, with an Idempotency-Key, by carry-over, and
// in rejected requests.
func useCredentials(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	e.loginWith(contract.Call{}, session.Login{User: "ada", IdempotencyKey: "once", Attributes: markedCredentials("a")})
	i := e.loginWith(
		contract.Call{},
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
	e.wantCode("an old If-Match", err, session.CodeVersionMismatch)
	_, err = e.s.PatchAttributes(e.Context(), with(i), session.AttributePatch(markedCredentials("f")), nil)
	e.wantCode("the bearer, where services write", err, session.CodeForbidden)
	_, err = e.tryLogin(contract.Call{}, session.Login{User: "ada", Password: "wrong", Attributes: markedCredentials("g")})
	e.wantCode("a wrong password", err, session.CodeUnauthenticated)
	_, err = e.tryLogin(contract.Call{}, session.Login{User: "ada", Permanent: true, Attributes: markedCredentials("h")})
	e.wantCode("a permanent session, which the policy does not allow", err, session.CodeForbidden)
	_, err = e.s.Logout(
		e.Context(),
		with(e.loginWith(contract.Call{}, session.Login{User: "ada", Attributes: markedCredentials("i")})),
	)
	e.ok("log out", err)
	_, err = e.s.PatchAttributes(e.Context(), e.asAdmin(i), session.AttributePatch(markedCredentials("j")), nil)
	e.wantCode("a session that has ended", err, session.CodeUnauthenticated)
	i = e.loginWith(contract.Call{}, session.Login{User: "ada", Attributes: markedCredentials("k")})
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

// wantCredentialsRejected checks that a cluster without a passphrase rejects credentials with a clear error and changes
// nothing.
func wantCredentialsRejected(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	rejected := func(what string, err error) {
		e.Helper()
		var got *session.Error
		if !errors.As(err, &got) || got.Code != session.CodeConflict || got.Field != "attributes" ||
			!strings.Contains(got.Message, "encryption.passphrase") {
			e.Errorf("%s: %v", what, err)
		}
	}
	i := e.loginWith(contract.Call{}, session.Login{User: "ada", Attributes: values("a", "1")})
	_, err := e.tryLogin(with(i), session.Login{User: "ada", Attributes: markedCredentials("a")})
	rejected("a login", err)
	_, err = e.other.PatchAttributes(e.Context(), e.asAdmin(i), session.AttributePatch(markedCredentials("b")), nil)
	rejected("a patch", err)
	_, err = e.tryLogin(with(i), session.Login{User: "ada", Sealed: markedCredentials("c")})
	if got := (*session.Error)(nil); !errors.As(err, &got) || got.Code != session.CodeConflict ||
		got.Field != "sealed_attributes" {
		e.Errorf("a login that requests sealing: %v", err)
	}
	if c := e.wantValid("after rejections", i); c.AttributesVersion != i.AttributesVersion || text(c.Attributes) != `{"a":1}` {
		e.Errorf("after rejections: version %d after %d, %s", c.AttributesVersion, i.AttributesVersion, text(c.Attributes))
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
		contract.Call{},
		session.Login{User: "ada", Policy: session.DefaultPolicyName, Attributes: values("credentials", "1")},
	)
	_, err = e.s.Login(e.Context(), with(elsewhere), session.Login{User: "ada", Password: password("ada")})
	rejected("a login that would carry them over", err)
	e.wantSealed("the session in whose place it would have come", elsewhere, `{"credentials":1}`, noneSealed)
	next := e.loginWith(with(elsewhere), session.Login{User: "ada", Policy: session.DefaultPolicyName})
	e.wantSealed("carried over under a policy that seals none", next, `{"credentials":1}`, noneSealed)
}

// keepCredentialsPlain checks that credentials stay unsealed if sealing them is disabled.
func keepCredentialsPlain(e *env) {
	e.tokenizerPolicy()
	e.tokenUser()
	i := e.loginWith(contract.Call{}, session.Login{User: "ada", Attributes: values("credentials", secretCredentials)})
	e.wantSealed("at login", i, `{"credentials":`+secretCredentials+`}`, noneSealed)
	_, err := e.other.PatchAttributes(e.Context(), e.asAdmin(i), patchOf("credentials", otherCredentials), nil)
	e.ok("patch", err)
	next := e.loginWith(with(i), session.Login{User: "ada"})
	e.wantSealed("carried over", next, `{"credentials":`+otherCredentials+`}`, noneSealed)
}

// Credentials supplied in any way appear in plaintext neither on the nodes' disks nor in a store.
func TestCredentials_NeverStoredInPlaintext(t *testing.T) {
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
		for _, r := range store.Snapshot() {
			held = append(held, r.Value)
		}
		wantNoCredentials(t, held)
	})
}

// wantNoCredentials checks that the stored data has openText but no credentials.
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

func TestCredentials_WithoutPassphrase(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]starter{"raft": raft(1), "store": inMemory} {
		for _, c := range []struct {
			name    string
			sealing auth.SealingConfig
			run     func(*env)
		}{
			{"none", auth.SealingConfig{}, wantCredentialsRejected},
			{"none, not to be sealed", auth.SealingConfig{PlainCredentials: true}, keepCredentialsPlain},
			{"not to be sealed", auth.SealingConfig{PlainCredentials: true, Password: passphrase, Params: cheap()},
				keepCredentialsPlain},
		} {
			t.Run(name+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				c.run(newEnv(t, start(t, func(n *node.Config) { n.Sealing = c.sealing })))
			})
		}
	}
}
