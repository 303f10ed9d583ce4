package auth_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// cheap keeps the tests fast; the costs do not change what is tested.
var cheap = auth.Argon2Params{MemoryKiB: 64, Iterations: 1, Parallelism: 1}

func newHasher(t *testing.T, c auth.HasherConfig) *auth.Hasher {
	t.Helper()
	h, err := auth.NewHasher(c)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestVerify_AcceptsOnlyCorrectPassword(t *testing.T) {
	t.Parallel()
	h := newHasher(t, auth.HasherConfig{Params: cheap})
	stored, err := h.Hash(t.Context(), "correct horse")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		stored, password string
		want             bool
	}{
		{stored, "correct horse", true},
		{stored, "correct horsf", false},
		{stored, "", false},
		{"", "correct horse", false},
		{"", "", false}, // an unknown user's decoy never matches
	} {
		got, err := h.Verify(t.Context(), c.stored, c.password)
		if err != nil || got.OK != c.want {
			t.Errorf("Verify(%q, %q) = %+v, %v; want %v", c.stored, c.password, got, err, c.want)
		}
	}
}

// Keyboards send composed or decomposed letters.
func TestHash_NormalizesPassword(t *testing.T) {
	t.Parallel()
	h := newHasher(t, auth.HasherConfig{Params: cheap})
	const composed, decomposed = "contrase\u00f1a", "contrasen\u0303a"
	for _, set := range []string{composed, decomposed} {
		stored, err := h.Hash(t.Context(), set)
		if err != nil {
			t.Fatal(err)
		}
		for _, typed := range []string{composed, decomposed} {
			if got, err := h.Verify(t.Context(), stored, typed); err != nil || got != (auth.VerifyResult{OK: true}) {
				t.Errorf("set as %+q, typed as %+q: %+v, %v; want it to be right", set, typed, got, err)
			}
		}
		if !bytes.Equal(auth.PasswordMD5(set), auth.PasswordMD5(composed)) {
			t.Errorf("the MD5 of %+q is not that of %+q", set, composed)
		}
	}
}

// Earlier releases hashed the unnormalized password.
func TestVerify_UnnormalizedHashIsOutdated(t *testing.T) {
	t.Parallel()
	const typed = "contrasen\u0303a"
	salt := []byte("salt of 16 bytes")
	sum := argon2.IDKey([]byte(typed), salt, cheap.Iterations, cheap.MemoryKiB, cheap.Parallelism, 32)
	e := base64.RawStdEncoding
	stored := "$argon2id$v=19$m=64,t=1,p=1$" + e.EncodeToString(salt) + "$" + e.EncodeToString(sum)
	h := newHasher(t, auth.HasherConfig{Params: cheap})
	if got, err := h.Verify(t.Context(), stored, typed); err != nil ||
		got != (auth.VerifyResult{OK: true, Outdated: true}) {
		t.Errorf("Verify = %+v, %v; want it to be right and outdated", got, err)
	}
}

func TestHash_RecordsCostsAndSalt(t *testing.T) {
	t.Parallel()
	h := newHasher(t, auth.HasherConfig{})
	a, _ := h.Hash(t.Context(), "same password")
	b, _ := h.Hash(t.Context(), "same password")
	if !strings.HasPrefix(a, "$argon2id$v=19$m=19456,t=2,p=1$") {
		t.Errorf("hash %q does not name OWASP's costs", a)
	}
	if a == b {
		t.Error("two hashes of one password are the same: no salt")
	}
}

func TestVerify_UsesStoredCosts(t *testing.T) {
	t.Parallel()
	old := newHasher(t, auth.HasherConfig{Params: cheap})
	stored, _ := old.Hash(t.Context(), "kept password")
	now := newHasher(t, auth.HasherConfig{Params: auth.Argon2Params{MemoryKiB: 128, Iterations: 2, Parallelism: 1}})
	if ok, err := now.Verify(t.Context(), stored, "kept password"); !ok.OK || err != nil {
		t.Errorf("a hash with older costs: %v, %v; want true", ok, err)
	}
}

func TestVerify_RejectsMalformedHash(t *testing.T) {
	t.Parallel()
	h := newHasher(t, auth.HasherConfig{Params: cheap})
	for _, stored := range []string{
		"x", "$argon2id$v=19$m=64,t=1,p=1$c2FsdA", "$argon2i$v=19$m=64,t=1,p=1$c2FsdA$aGFzaA",
		"$argon2id$v=19$m=99999999,t=1,p=1$c2FsdHNhbHQ$aGFzaA", "$argon2id$v=19$m=64,t=0,p=1$c2FsdHNhbHQ$aGFzaA",
	} {
		if ok, err := h.Verify(t.Context(), stored, "p"); ok.OK || err == nil {
			t.Errorf("Verify(%q) = %v, %v; want an error", stored, ok, err)
		}
	}
}

func TestNewHasher_RejectsInvalidCosts(t *testing.T) {
	t.Parallel()
	for _, p := range []auth.Argon2Params{{MemoryKiB: 64}, {MemoryKiB: 64, Iterations: 1}, {Iterations: 1, Parallelism: 1},
		{MemoryKiB: 2 << 20, Iterations: 1, Parallelism: 1}} {
		if _, err := auth.NewHasher(auth.HasherConfig{Params: p}); err == nil {
			t.Errorf("%+v is accepted", p)
		}
	}
}

func TestHasher_RejectsWhenOverloaded(t *testing.T) {
	t.Parallel()
	h := newHasher(
		t,
		auth.HasherConfig{
			Params: auth.Argon2Params{MemoryKiB: 32 << 10, Iterations: 4, Parallelism: 1}, Concurrent: 1, Waiting: 2,
		},
	)
	const callers = 40
	errs := make(chan error, callers)
	for range callers {
		go func() {
			_, err := h.Verify(context.Background(), "", "flood")
			errs <- err
		}()
	}
	rejected := 0
	for range callers {
		if err := <-errs; session.CodeOf(err) == session.CodeOverloaded {
			rejected++
		} else if err != nil {
			t.Errorf("unexpected error %v", err)
		}
	}
	if rejected == 0 {
		t.Error("no caller was rejected, although 40 competed for 3 slots")
	}
}

// Each hash takes 40 ms of simulated time.
func TestHashFor_BacklogDelaysNoLoginAndNoOtherPrincipal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const hashTime = 40 * time.Millisecond
		h := newHasher(t, auth.HasherConfig{Params: cheap, Concurrent: 2})
		h.BeforeHash(func() { time.Sleep(hashTime) })
		var flood sync.WaitGroup
		defer flood.Wait()
		for range 300 {
			flood.Go(func() { _, _ = h.HashFor(t.Context(), "mallory", "new password") })
		}
		synctest.Wait()
		began := time.Now()
		_, verifyErr := h.Verify(t.Context(), "", "password")
		_, hashErr := h.HashFor(t.Context(), "ada", "new password")
		if err, took := errors.Join(verifyErr, hashErr), time.Since(began); err != nil || took > 3*hashTime {
			t.Errorf("got %v after %v, want both hashes within %v", err, took, 3*hashTime)
		}
	})
}

func TestHasher_HonorsContext(t *testing.T) {
	t.Parallel()
	h := newHasher(t, auth.HasherConfig{Params: cheap, Concurrent: 1})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	// The only slot may be free, so repeat until select has taken both branches. Any error must be the context's.
	for range 100 {
		if _, err := h.Verify(ctx, "", "p"); err != nil && err != context.Canceled {
			t.Fatalf("got %v, want context.Canceled", err)
		}
	}
}

// After the costs were raised, the response time must not reveal which accounts exist.
func TestVerify_ConstantCost(t *testing.T) {
	t.Parallel()
	costly := auth.Argon2Params{MemoryKiB: 512, Iterations: 3, Parallelism: 1}
	for _, older := range []auth.Argon2Params{cheap, {MemoryKiB: 256, Iterations: 5, Parallelism: 1}, {MemoryKiB: 100,
		Iterations: 1, Parallelism: 2}, costly} {
		stored, err := newHasher(t, auth.HasherConfig{Params: older}).Hash(t.Context(), "kept password")
		if err != nil {
			t.Fatal(err)
		}
		costs := map[string]uint64{}
		for who, try := range map[string][2]string{"unknown": {"", "a guess"}, "wrong": {stored, "a guess"},
			"right": {stored, "kept password"}} {
			var blocks uint64
			h := newHasher(t, auth.HasherConfig{Params: costly})
			h.CountWork(&blocks)
			if _, err := h.Verify(t.Context(), try[0], try[1]); err != nil {
				t.Fatal(err)
			}
			costs[who] = blocks
		}
		for who, blocks := range costs {
			if blocks+3 < costs["unknown"] || blocks > costs["unknown"] {
				t.Errorf("hash with %+v, %s: %d blocks, want about %d as for an unknown user", older, who, blocks, costs["unknown"])
			}
		}
	}
}
