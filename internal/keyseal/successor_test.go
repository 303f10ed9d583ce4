package keyseal_test

import (
	"bytes"
	"crypto/rand"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyseal"
	"github.com/hydrastore/hydrastore/session"
)

func TestSuccessor_OpensOnlyUnderPredecessor(t *testing.T) {
	t.Parallel()
	old, next, other := newKey(t), newKey(t), newKey(t)
	sealed, err := keyseal.SealSuccessor(old, next)
	if err != nil || len(sealed) != keyseal.SuccessorBytes {
		t.Fatalf("sealed %d bytes, %v", len(sealed), err)
	}
	if got, err := keyseal.OpenSuccessor(old, sealed, next.Hash()); err != nil || got != next {
		t.Fatalf("opened %v, %v", got, err)
	}
	changed := bytes.Clone(sealed)
	changed[3] ^= 1
	for name, open := range map[string]func() (session.Key, error){
		"another key":    func() (session.Key, error) { return keyseal.OpenSuccessor(other, sealed, next.Hash()) },
		"itself":         func() (session.Key, error) { return keyseal.OpenSuccessor(next, sealed, next.Hash()) },
		"no key":         func() (session.Key, error) { return keyseal.OpenSuccessor(session.Key{}, sealed, next.Hash()) },
		"another hash":   func() (session.Key, error) { return keyseal.OpenSuccessor(old, sealed, other.Hash()) },
		"a changed byte": func() (session.Key, error) { return keyseal.OpenSuccessor(old, changed, next.Hash()) },
		"a byte too few": func() (session.Key, error) { return keyseal.OpenSuccessor(old, sealed[1:], next.Hash()) },
		"nothing at all": func() (session.Key, error) { return keyseal.OpenSuccessor(old, nil, next.Hash()) },
		"a byte too many": func() (session.Key, error) {
			return keyseal.OpenSuccessor(old, append(bytes.Clone(sealed), 0),
				next.Hash())
		},
	} {
		if got, err := open(); err == nil || !got.IsZero() {
			t.Errorf("%s opened %v, %v", name, got, err)
		}
	}
	if _, err := keyseal.SealSuccessor(old, session.Key{}); err == nil {
		t.Error("sealed no key")
	}
}

// The log stores sealed successors. Two successors of one key must not reveal anything about each other.
func TestSuccessor_UsesDistinctKeyStreams(t *testing.T) {
	t.Parallel()
	old, a, b := newKey(t), newKey(t), newKey(t)
	one, err := keyseal.SealSuccessor(old, a)
	if err != nil {
		t.Fatal(err)
	}
	two, err := keyseal.SealSuccessor(old, b)
	if err != nil {
		t.Fatal(err)
	}
	// Under one key stream the difference of the sealed forms would be that of the secrets.
	difference := make([]byte, 8)
	for i := range difference {
		difference[i] = one[i] ^ two[i]
	}
	again, err := keyseal.SealSuccessor(newKey(t), a)
	if err != nil {
		t.Fatal(err)
	}
	third, err := keyseal.SealSuccessor(newKey(t), b)
	if err != nil {
		t.Fatal(err)
	}
	same := true
	for i := range difference {
		same = same && difference[i] == again[i]^third[i]
	}
	if same || bytes.Equal(one[:8], two[:8]) {
		t.Error("successors are sealed under one key stream")
	}
}

// A successor has its predecessor's format and decrypts only under that key, whatever its session number.
func TestSuccessor_KeepsFormat(t *testing.T) {
	t.Parallel()
	for _, format := range session.KeyFormats() {
		old := keyIn(t, format)
		next, err := keyseal.NewSuccessor(old, rand.Reader)
		if err != nil || next.Format() != format {
			t.Fatalf("%s: %v, %v", format, next, err)
		}
		sealed, err := keyseal.SealSuccessor(old, next)
		if err != nil || len(sealed) != keyseal.SuccessorBytes {
			t.Fatalf("%s: sealed %d bytes, %v", format, len(sealed), err)
		}
		for _, opener := range []session.Key{old, old.WithSessionNumber(8)} {
			if got, err := keyseal.OpenSuccessor(opener, sealed, next.Hash()); err != nil || got != next {
				t.Errorf("%s: opened %v, %v", format, got, err)
			}
		}
		third, err := keyseal.NewSuccessor(next, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		again, err := keyseal.SealSuccessor(next, third)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := keyseal.OpenSuccessor(next.WithSessionNumber(7), again, third.Hash()); err != nil ||
			got.WithSessionNumber(7) != third.WithSessionNumber(7) {
			t.Errorf("%s: the third key is %v, %v", format, got, err)
		}
		for _, other := range session.KeyFormats() {
			if got, err := keyseal.OpenSuccessor(keyIn(t, other), sealed, next.Hash()); err == nil || !got.IsZero() {
				t.Errorf("%s: opened under another key of format %s", format, other)
			}
		}
	}
}

// keyIn generates a key for ann in a format, including the session number.
func keyIn(t testing.TB, format session.KeyFormat) session.Key {
	t.Helper()
	k, err := session.NewKeyFor("ann", format, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k.WithSessionNumber(7)
}

func newKey(t testing.TB) session.Key {
	t.Helper()
	k, err := session.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k
}
