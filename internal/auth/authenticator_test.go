package auth_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// fakeAuthenticator returns a preset result.
type fakeAuthenticator struct {
	name   string
	domain string
	err    error
	calls  int
	closed bool
}

func (k *fakeAuthenticator) Name() string   { return k.name }
func (k *fakeAuthenticator) Domain() string { return k.domain }
func (k *fakeAuthenticator) Close()         { k.closed = true }
func (k *fakeAuthenticator) Authenticate(context.Context, string, string) (auth.GrantedPermissions, error) {
	k.calls++
	return auth.GrantedPermissions{Policies: []string{k.name}}, k.err
}

func TestChain(t *testing.T) {
	t.Parallel()
	h := newHasher(t, auth.HasherConfig{Params: cheap})
	stored, err := h.Hash(t.Context(), "the cluster's own")
	if err != nil {
		t.Fatal(err)
	}
	down := errors.New("connection refused")
	for _, c := range []struct {
		name, stored, password string
		directory              error
		want                   session.Code
		calls                  string
		from                   string // source of the grant; "" = none
	}{
		{"own password", stored, "the cluster's own", nil, "", "local accepted", ""},
		{"an account's wrong password is not forwarded", stored, "a directory's", nil, session.CodeUnauthenticated,
			"local rejected", ""},
		{"the directory accepts", "", "p", nil, "", "one accepted", "one"},
		{"the directory rejects", "", "p", auth.ErrRejected, session.CodeUnauthenticated, "one rejected", ""},
		{"the directory is down", "", "p", down, session.CodeUnavailable, "one unavailable", ""},
		{"an empty password goes nowhere", "", "", nil, session.CodeUnauthenticated, "", ""},
	} {
		var calls []string
		one, two := &fakeAuthenticator{name: "one", err: c.directory}, &fakeAuthenticator{name: "two", domain: "corp"}
		chain := auth.NewAuthenticatorChain(h, []auth.Authenticator{one, two},
			func(name string, o auth.AuthenticatorOutcome, _ error) {
				calls = append(calls, fmt.Sprintf("%s %s", name, o))
			})
		v, err := chain.Authenticate(t.Context(), "ada", c.stored, c.password)
		if session.CodeOf(err) != c.want || strings.Join(calls, ", ") != c.calls {
			t.Errorf("%s: got %v after %q, want %q after %q", c.name, err, calls, c.want, c.calls)
		}
		if v.External != (c.from != "") || (v.External && v.Policies[0] != c.from) {
			t.Errorf("%s: got %+v, want the word of %q", c.name, v, c.from)
		}
		if checked := strings.Contains(c.calls, "rejected") || strings.Contains(c.calls, "accepted"); v.Checked != checked {
			t.Errorf("%s: Checked is %v, want %v", c.name, v.Checked, checked)
		}
		if c.want == session.CodeUnavailable &&
			(strings.Contains(errorMessage(err), "connection refused") || !errors.Is(err, down)) {
			t.Errorf("%s: got %v: the cause is for the log alone", c.name, err)
		}
		chain.Close()
		if !one.closed || !two.closed {
			t.Errorf("%s: Close has left an authenticator open", c.name)
		}
	}
}

func errorMessage(err error) string {
	var e *session.Error
	if !errors.As(err, &e) {
		return ""
	}
	return e.Message
}

func TestChain_HashesForUnknownUser(t *testing.T) {
	t.Parallel()
	calls := ""
	chain := auth.NewAuthenticatorChain(
		newHasher(t, auth.HasherConfig{Params: cheap}),
		nil,
		func(name string, o auth.AuthenticatorOutcome, _ error) { calls = name + " " + string(o) },
	)
	if _, err := chain.Authenticate(t.Context(), "unknown", "", "p"); session.CodeOf(err) != session.CodeUnauthenticated ||
		calls != "local rejected" {
		t.Errorf("got %v after %q", err, calls)
	}
}

func TestHasher_Outdated(t *testing.T) {
	t.Parallel()
	now := newHasher(t, auth.HasherConfig{Params: auth.Argon2Params{MemoryKiB: 128, Iterations: 2, Parallelism: 1}})
	for _, c := range []struct {
		memory, iterations uint32
		want               bool
	}{{64, 2, true}, {128, 1, true}, {128, 2, false}, {256, 1, false}, {64, 4, false}, {64, 3, true}, {512, 4, false}} {
		old := newHasher(t,
			auth.HasherConfig{Params: auth.Argon2Params{MemoryKiB: c.memory, Iterations: c.iterations, Parallelism: 1}})
		stored, err := old.Hash(t.Context(), "password")
		if err != nil {
			t.Fatal(err)
		}
		if got := now.NeedsRehash(stored); got != c.want {
			t.Errorf("m=%d t=%d: got %v, want %v", c.memory, c.iterations, got, c.want)
		}
	}
}

func (*fakeAuthenticator) GrantsRoles() bool   { return false }
func (*fakeAuthenticator) MaxConcurrency() int { return 8 }
