package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

const (
	firstPassphrase  = "a first safe password"
	secondPassphrase = "a second safe password"
)

func sealingWith(passwords ...string) node.Sealing {
	return node.Sealing{
		Password: passwords[0],
		Previous: passwords[1:],
		Params:   auth.Argon2Params{MemoryKiB: 64, Iterations: 1, Parallelism: 1},
	}
}

func withSealing(s node.Sealing) func(int, *node.Config) {
	return func(_ int, c *node.Config) { c.Sealing = s }
}

func values(pairs ...string) session.Attributes {
	out := session.Attributes{}
	for i := 0; i < len(pairs); i += 2 {
		out[pairs[i]] = json.RawMessage(pairs[i+1])
	}
	return out
}

func wantValues(t *testing.T, what string, got, want session.Attributes) {
	t.Helper()
	if fmt.Sprintf("%s", got) != fmt.Sprintf("%s", want) {
		t.Errorf("%s: %s, want %s", what, got, want)
	}
}

// sealedSession makes a trusted login with sealed attributes at node i. It returns the service's call and the user's.
func (c *testCluster) sealedSession(i int, sealed session.Attributes) (app, user contract.Call) {
	c.t.Helper()
	app = c.service(i)
	issued, err := c.nodes[i].Login(
		c.t.Context(),
		app,
		session.Login{User: "bob", Trusted: true, Attributes: values("cart", "[1]"), Sealed: sealed},
	)
	if err != nil {
		c.t.Fatal(err)
	}
	wantValues(c.t, "issued", issued.Sealed, sealed)
	wantValues(c.t, "issued in the clear", issued.Attributes, values("cart", "[1]"))
	return app, with(issued.Key)
}

func presenting(by, user contract.Call) contract.Call {
	by.Subject = &session.PresentedKey{Key: user.Key, Address: user.Address}
	return by
}

func TestSealedAttributes_OnlyForBearerAndServices(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withSealing(sealingWith(firstPassphrase)))
	secret := values("token", `"s3cr3t"`)
	app, user := c.sealedSession(0, secret)
	admin := c.admin(0)
	for i, n := range c.nodes {
		for _, check := range []func(context.Context, contract.Call) (session.CheckResult, error){n.Check, n.Peek} {
			own, err := check(t.Context(), user)
			if err != nil {
				t.Fatal(err)
			}
			wantValues(t, fmt.Sprintf("node %d, the bearer", i+1), own.Sealed, secret)
			wantValues(t, "in the clear", own.Attributes, values("cart", "[1]"))
			if seen, err := check(t.Context(), presenting(app, user)); err != nil || len(seen.Sealed) != 1 {
				t.Errorf("node %d, the service: %v %v", i+1, seen.Sealed, err)
			}
			if seen, err := check(t.Context(), presenting(admin, user)); err != nil || seen.Sealed != nil ||
				len(seen.Attributes) != 1 {
				t.Errorf("node %d, an admin: %s %s %v", i+1, seen.Sealed, seen.Attributes, err)
			}
			if seen, err := n.GetSession(t.Context(), admin, own.ID); err != nil || seen.Sealed != nil ||
				len(seen.Attributes) != 1 {
				t.Errorf("node %d, an admin by id: %s %v", i+1, seen.Sealed, err)
			}
		}
	}
}

func TestSealedAttributes_Patch(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withSealing(sealingWith(firstPassphrase)))
	app, user := c.sealedSession(0, values("token", `"one"`, "old", "1"))
	call := presenting(app, user)
	patched, err := c.nodes[1].SealAttributes(
		t.Context(),
		call,
		session.AttributePatch(values("token", `"two"`, "old", "null", "new", "[2]", "cart", "3")),
		nil,
	)
	if err != nil {
		t.Fatal(err)
	}
	wantValues(t, "sealed", patched.Sealed, values("token", `"two"`, "new", "[2]", "cart", "3"))
	wantValues(t, "in the clear", patched.Attributes, values())
	stale := patched.AttributesVersion - 1
	if _, err := c.nodes[2].SealAttributes(t.Context(), call, session.AttributePatch(values("token", "9")),
		&stale); session.CodeOf(
		err,
	) != session.CodeVersionMismatch {
		t.Errorf("an old If-Match: %v", err)
	}
	patched, err = c.nodes[2].PatchAttributes(
		t.Context(),
		call,
		session.AttributePatch(values("cart", "4", "new", "null")),
		&patched.AttributesVersion,
	)
	if err != nil {
		t.Fatal(err)
	}
	wantValues(t, "sealed, after a patch in the clear", patched.Sealed, values("token", `"two"`))
	wantValues(t, "in the clear", patched.Attributes, values("cart", "4"))
	for name, request := range map[string]struct {
		call contract.Call
		set  session.Attributes
		want session.Code
	}{
		"the bearer, against the policy": {user, values("token", "1"), session.CodeForbidden},
		"an admin":                       {presenting(c.admin(0), user), values("token", "1"), ""},
		"a dead key":                     {with(unknownKey(t)), values("token", "1"), session.CodeUnauthenticated},
		"no key":                         {from("192.0.2.1"), values("token", "1"), session.CodeUnauthenticated},
		"a reserved name":                {call, values("hydrastore.x", "1"), session.CodeInvalid},
		"too much":                       {call, values("token", `"`+strings.Repeat("x", contract.DefaultAttributeLimits().MaxSealedBytes()-1)+`"`), session.CodeTooLarge},
		"as much as is allowed":          {call, values("token", `"`+strings.Repeat("x", contract.DefaultAttributeLimits().MaxSealedBytes()-2)+`"`), ""},
	} {
		seen, err := c.nodes[0].SealAttributes(t.Context(), request.call, session.AttributePatch(request.set), nil)
		if session.CodeOf(err) != request.want {
			t.Errorf("%s: %v, want %q", name, err, request.want)
		}
		if name == "an admin" && seen.Sealed != nil {
			t.Errorf("an admin is shown %s", seen.Sealed)
		}
	}
}

func unknownKey(t *testing.T) session.Key {
	t.Helper()
	k, err := session.NewKey(strings.NewReader(strings.Repeat("k", session.KeySecretBytes)))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func TestSealing_RequiresPassphrase(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	app := c.service(0)
	_, err := c.nodes[0].Login(t.Context(), app, session.Login{User: "bob", Trusted: true, Sealed: values("token", "1")})
	if session.CodeOf(err) != session.CodeConflict {
		t.Errorf("got %v, want conflict", err)
	}
	_, err = c.nodes[0].Login(
		t.Context(),
		app,
		session.Login{User: "bob", Trusted: true, Sealed: values("a", "1"), Attributes: values("a", "2")},
	)
	if session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("a name in both: got %v, want invalid", err)
	}
}

// No file of a node contains a sealed value or the passphrase.
func TestSealing_NoPlaintextOnDisk(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, withSealing(sealingWith(firstPassphrase)))
	app, user := c.sealedSession(0, values("token", `"the-sealed-value-4711"`))
	if _, err := c.nodes[0].SealAttributes(t.Context(), presenting(app, user), session.AttributePatch(values("more", `"the-sealed-value-4712"`)), nil); err != nil {
		t.Fatal(err)
	}
	c.stop(0)
	cart := false
	err := filepath.WalkDir(c.dirs[0], func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		cart = cart || bytes.Contains(data, []byte("cart"))
		for _, secret := range []string{"the-sealed-value", firstPassphrase} {
			if bytes.Contains(data, []byte(secret)) {
				t.Errorf("%s holds %q", d.Name(), secret)
			}
		}
		return err
	})
	if err != nil || !cart {
		t.Fatalf("the search does not find what is in the clear (%v)", err)
	}
}

// restartWith restarts node i with other passphrases. fatal receives its fatal error, if any.
func (c *testCluster) restartWith(i int, s node.Sealing) (fatal chan error) {
	c.t.Helper()
	fatal = make(chan error, 1)
	c.stop(i)
	c.setup = func(_ int, config *node.Config) {
		config.Sealing = s
		config.Fatal = func(err error) {
			select {
			case fatal <- err:
			default:
			}
		}
	}
	c.start(i)
	return fatal
}

func (c *testCluster) wantSealed(i int, user contract.Call, want session.Attributes) {
	c.t.Helper()
	testutil.Eventually(c.t, fmt.Sprintf("node %d to show the sealed attributes", i+1), func() error {
		seen, err := c.nodes[i].Peek(c.t.Context(), user)
		if err == nil && fmt.Sprintf("%s", seen.Sealed) != fmt.Sprintf("%s", want) {
			err = fmt.Errorf("got %s", seen.Sealed)
		}
		return err
	})
}

// A new passphrase is rolled out node by node. Old values stay readable, the new key is used once all nodes have it,
// and after a reseal the old passphrase is not needed.
func TestSealing_RollingPassphraseChange(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withSealing(sealingWith(firstPassphrase)))
	secret := values("token", `"one"`)
	app, user := c.sealedSession(0, secret)
	for i := range 3 {
		if i > 0 { // only some nodes have the new passphrase, so the old one still seals
			if _, err := c.nodes[i].SealAttributes(t.Context(), presenting(app, user), session.AttributePatch(values("at",
				fmt.Sprint(i))), nil); err != nil {
				t.Fatalf("sealing with %d nodes changed: %v", i, err)
			}
			secret["at"] = json.RawMessage(fmt.Sprint(i))
			for j := range 3 {
				c.wantSealed(j, user, secret)
			}
		}
		c.restartWith(i, sealingWith(secondPassphrase, firstPassphrase))
		c.awaitReady(i)
	}
	admin := c.admin(1)
	reseal := func(want int) func() error {
		return func() error {
			resealed, err := c.nodes[1].Reseal(t.Context(), admin, "")
			if err == nil && (resealed.Count != want || resealed.Left != 0 || resealed.NextCursor != "") {
				err = fmt.Errorf("resealed %+v, want %d old values", resealed, want)
			}
			return err
		}
	}
	testutil.Eventually(t, "the 2 old values to be resealed with the new passphrase", reseal(2))
	testutil.Eventually(t, "all nodes to seal with the new password", func() error {
		for n := range 30 {
			login := session.Login{User: fmt.Sprint("u", n), Trusted: true, Sealed: values("n", fmt.Sprint(n))}
			if _, err := c.nodes[n%3].Login(t.Context(), app, login); err != nil {
				return err
			}
		}
		return reseal(0)()
	})
	for i := range 3 {
		c.restartWith(i, sealingWith(secondPassphrase))
		c.awaitReady(i)
		c.wantSealed(i, user, secret)
	}
}

func TestSealing_WrongPassphraseIsFatal(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withSealing(sealingWith(firstPassphrase)))
	_, user := c.sealedSession(0, values("token", `"one"`))
	for name, s := range map[string]node.Sealing{
		"another one":                      sealingWith("quite another password"),
		"another one, before and after":    sealingWith("quite another password", "and one more of them"),
		"none, though something is sealed": {},
	} {
		select {
		case err := <-c.restartWith(2, s):
			if strings.Contains(err.Error(), "quite another") || !strings.Contains(err.Error(), "passphrase") {
				t.Errorf("%s: the node reports %v", name, err)
			}
			if ready := c.nodes[2].Ready(false); ready == nil {
				t.Errorf("%s: it is ready", name)
			}
		case <-time.After(waitTimeout):
			t.Fatalf("%s: the node goes on", name)
		}
	}
	c.restartWith(2, sealingWith(firstPassphrase))
	c.awaitReady(2)
	c.wantSealed(2, user, values("token", `"one"`))
}

// A reseal that races with patches loses none of them.
func TestReseal_KeepsConcurrentPatches(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, withSealing(sealingWith(firstPassphrase)))
	app, user := c.sealedSession(0, values("token", "0"))
	c.restartWith(0, sealingWith(secondPassphrase, firstPassphrase))
	c.awaitReady(0)
	var both sync.WaitGroup
	both.Go(func() {
		for i := range 20 {
			if _, err := c.nodes[0].SealAttributes(t.Context(), presenting(app, user), session.AttributePatch(values("token",
				fmt.Sprint(i+1))), nil); err != nil {
				t.Error(err)
			}
		}
	})
	both.Go(func() {
		for range 20 {
			if _, err := c.nodes[0].Reseal(t.Context(), operator, ""); err != nil {
				t.Error(err)
			}
		}
	})
	both.Wait()
	c.wantSealed(0, user, values("token", "20"))
	if _, err := c.nodes[0].Reseal(t.Context(), user, ""); session.CodeOf(err) != session.CodeForbidden {
		t.Errorf("a user may reseal: %v", err)
	}
	if _, err := c.nodes[0].Reseal(t.Context(), operator, "nonsense"); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("a cursor of nonsense: %v", err)
	}
}

func TestSealing_RejectsInvalidPassphrases(t *testing.T) {
	t.Parallel()
	for _, s := range []node.Sealing{
		{Password: "default_password"}, {Password: "too short"}, {Previous: []string{""}}, {Password: strings.Repeat("x",
			1025)},
		{Password: firstPassphrase, Previous: make([]string, contract.MaxSealKeys)},
	} {
		config := node.DefaultConfig()
		config.Fatal, config.Sealing = func(error) {}, s
		var coded *session.Error
		if err := config.Validate(); !errors.As(err, &coded) || !strings.Contains(coded.Field, "passphrase") {
			t.Errorf("%q: %v", s.Password, err)
		}
	}
}

// Sealed attributes survive a rotation and are inherited by a replacing login, like plaintext ones.
func TestSealedAttributes_CarriedOver(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withSealing(sealingWith(firstPassphrase)))
	app, user := c.sealedSession(0, values("token", `"one"`, "gone", "1", "plain", "2"))
	rotated, err := c.nodes[1].Rotate(t.Context(), user)
	if err != nil {
		t.Fatal(err)
	}
	wantValues(t, "rotated", rotated.Sealed, values("token", `"one"`, "gone", "1", "plain", "2"))
	call := presenting(app, with(rotated.Key))
	again, err := c.nodes[2].Login(t.Context(), call, session.Login{
		User: "bob", Trusted: true, Sealed: values("gone", "3", "new", "4"), Attributes: values("plain", "5")})
	if err != nil {
		t.Fatal(err)
	}
	wantValues(t, "logged in again", again.Sealed, values("token", `"one"`, "gone", "3", "new", "4"))
	wantValues(t, "in the clear", again.Attributes, values("cart", "[1]", "plain", "5"))
	for i := range c.nodes {
		c.wantSealed(i, with(again.Key), again.Sealed)
	}
	other, err := c.nodes[0].Login(
		t.Context(),
		presenting(app, with(again.Key)),
		session.Login{User: "eve", Trusted: true},
	)
	if err != nil || other.Sealed != nil || len(other.Attributes) != 0 {
		t.Errorf("another user is given %s and %s, %v", other.Sealed, other.Attributes, err)
	}
}

// A node that repeats its initialization after a failed announcement does not create a second key.
func TestSealing_InitializeIsIdempotent(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, withSealing(sealingWith(firstPassphrase)))
	for range 2 {
		if err := c.nodes[0].InitializeSealing(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if n := c.nodes[0].SealKeys(); n != 1 {
		t.Errorf("%d seal keys of one password", n)
	}
}

// The cluster records a bounded number of key holders. Running nodes announce their keys again when they are evicted.
func TestSealing_ReannouncesEvictedHolder(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withSealing(sealingWith(firstPassphrase)))
	app := c.service(0)
	for i := range contract.MaxSealHolders {
		if err := c.nodes[i%3].HoldSealKeys(t.Context(), fmt.Sprint("removed-", i)); err != nil {
			t.Fatal(err)
		}
	}
	for i, n := range c.nodes {
		testutil.Eventually(t, fmt.Sprintf("node %d to seal again", i+1), func() error {
			_, err := n.Login(t.Context(), app, session.Login{User: "bob", Trusted: true, Sealed: values("n", "1")})
			return err
		})
	}
}

// A login from an address where the old key is invalid inherits neither plaintext nor sealed attributes.
func TestSealedAttributes_NotCarriedAcrossAddresses(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, withSealing(sealingWith(firstPassphrase)))
	strict := session.BindStrict
	if _, err := c.nodes[0].PatchPolicy(t.Context(), operator, session.DefaultPolicyName,
		session.PolicyChange{BindAddress: &strict}); err != nil {
		t.Fatal(err)
	}
	app := c.service(0)
	login := func(call contract.Call, address string) session.IssuedSession {
		t.Helper()
		issued, err := c.nodes[0].Login(t.Context(), call, session.Login{
			User: "bob", Trusted: true, ClientAddress: netip.MustParseAddr(address), Attributes: values("cart", "1"),
			Sealed: values("token", "2")})
		if err != nil {
			t.Fatal(err)
		}
		return issued
	}
	first := login(app, "192.0.2.7")
	over := app
	over.Subject = &session.PresentedKey{Key: first.Key, Address: netip.MustParseAddr("192.0.2.8")}
	for want, address := range []string{"192.0.2.8", "192.0.2.7"} {
		issued, err := c.nodes[0].Login(
			t.Context(),
			over,
			session.Login{User: "bob", Trusted: true, ClientAddress: netip.MustParseAddr(address)},
		)
		if err != nil || len(issued.Sealed) != want || len(issued.Attributes) != want {
			t.Errorf("at %s: %s and %s, %v; want %d of each", address, issued.Sealed, issued.Attributes, err, want)
		}
	}
}
