package encryption_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func ring(keys ...string) encryption.Keyring { return must(encryption.ParseKeyring(keys...)) }

func encrypt(r encryption.Keyring, plaintext []byte, position string) []byte {
	var file bytes.Buffer
	w := must(r.Encrypt(&file, position))
	must(w.Write(plaintext))
	must(0, w.Close())
	return file.Bytes()
}

func decrypt(r encryption.Keyring, file []byte, position string) ([]byte, error) {
	plaintext, err := r.Decrypt(bytes.NewReader(file), position)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(plaintext)
}

var formats = map[string]struct {
	seal func(encryption.Keyring, []byte, string) []byte
	open func(encryption.Keyring, []byte, string) ([]byte, error)
}{
	"record": {encryption.Keyring.Seal, encryption.Keyring.Open},
	"stream": {encrypt, decrypt},
}

func TestKeyring_DecryptsOnlyWithAListedKey(t *testing.T) {
	t.Parallel()
	a, b, secret := encryption.NewKey(), encryption.NewKey(), []byte("a session ID")
	for name, f := range formats {
		for _, c := range []struct {
			writer, reader encryption.Keyring
			want           error
		}{
			{},
			{writer: ring(a, b), reader: ring(a)},
			{writer: ring(a), reader: ring(b, a)},
			{writer: ring(a), reader: ring(encryption.None, a)},
			{reader: ring(a, encryption.None)},
			{writer: ring(a, b), reader: ring(b, encryption.None), want: encryption.ErrKey},
			{writer: ring(a), want: encryption.ErrKey},
			{reader: ring(a), want: encryption.ErrUnencrypted},
		} {
			stored := f.seal(c.writer, secret, "1")
			got, err := f.open(c.reader, stored, "1")
			if !errors.Is(err, c.want) || (err == nil) != bytes.Equal(got, secret) {
				t.Errorf("%s from %v to %v: got %q, %v, want %v", name, c.writer, c.reader, got, err, c.want)
			}
			if c.writer.Enabled() && (bytes.Contains(stored, secret) || bytes.Equal(stored, f.seal(c.writer, secret, "1"))) {
				t.Errorf("%s is readable or deterministic", name)
			}
		}
	}
}

func TestKeyring_RejectsChangedTruncatedAndMovedData(t *testing.T) {
	t.Parallel()
	r := ring(encryption.NewKey())
	for name, f := range formats {
		stored := f.seal(r, []byte("value"), "1")
		if _, err := f.open(r, stored, "2"); !errors.Is(err, encryption.ErrCorrupt) {
			t.Errorf("moved %s: got %v", name, err)
		}
		for i := range stored {
			changed := bytes.Clone(stored)
			changed[i] ^= 1
			for _, bad := range [][]byte{changed, stored[:i]} {
				if _, err := f.open(r, bad, "1"); err == nil {
					t.Errorf("%s of %d bytes, corrupted at %d, was accepted", name, len(bad), i)
				}
			}
		}
	}
}

// Clients choose the bytes at the start of a snapshot part.
func TestSeal_EscapesPlaintextThatLooksEncrypted(t *testing.T) {
	t.Parallel()
	var none encryption.Keyring
	value := ring(encryption.NewKey()).Seal([]byte("value"), "1")
	for i := range len(value) + 1 {
		if got, err := none.Open(none.Seal(value[:i], "1"), "1"); err != nil || !bytes.Equal(got, value[:i]) {
			t.Errorf("got %x, %v, want %x", got, err, value[:i])
		}
	}
}

func TestStream_IsAnAgeFileWithoutAPublicKey(t *testing.T) {
	t.Parallel()
	key := encryption.NewKey()
	file := bytes.NewReader(encrypt(ring(key), []byte("value"), ""))
	if got := must(io.ReadAll(must(age.Decrypt(file, must(age.NewScryptIdentity(key)))))); string(got) != "value" {
		t.Errorf("age decrypts %q", got)
	}
	var forged bytes.Buffer
	must(0, must(age.Encrypt(&forged, must(age.GenerateHybridIdentity()).Recipient())).Close())
	if _, err := decrypt(ring(key), forged.Bytes(), ""); !errors.Is(err, encryption.ErrKey) {
		t.Errorf("file for a public key: got %v", err)
	}
}

func TestParse_RejectsInvalidListsWithoutShowingKeys(t *testing.T) {
	t.Parallel()
	key := encryption.NewKey()
	for _, text := range []string{"", "# " + key, key[:40], key + "x", strings.Repeat(key+"\n", encryption.MaxKeys+1)} {
		if _, err := encryption.ParseKeyring(strings.Split(text, "\n")...); err == nil || strings.Contains(err.Error(),
			key[:8]) {
			t.Errorf("%q: got %v", text, err)
		}
	}
	if text := fmt.Sprintf("%v %#[1]v", ring(key)); strings.Contains(text, key[:8]) {
		t.Errorf("formatted keyring: %s", text)
	}
}

func TestKeyFile_NeverLosesAKey(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "keys")
	first := must(encryption.CreateKeyFile(path, true))
	if _, err := encryption.CreateKeyFile(path, false); !errors.Is(err, os.ErrExist) ||
		must(os.Stat(path)).Mode() != 0o600 {
		t.Errorf("second CreateFile: got %v and mode %v", err, must(os.Stat(path)).Mode())
	}
	must(0, os.Chmod(path, 0o640))
	want := must(encryption.RotateKeyFile(path)).ID() + ", " + first.ID() + ", none"
	if got, mode := must(encryption.ReadKeyFile(path)).String(), must(os.Stat(path)).Mode(); got != want || mode != 0o640 {
		t.Errorf("got keys %s and mode %v, want %s and 0640", got, mode, want)
	}
}
