package compress_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/internal/compress"
)

func randomBytes(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}

func token(seed byte, n int) []byte {
	return []byte(base64.URLEncoding.EncodeToString(randomBytes(seed, n))[:n])
}

// frameworkValues returns the values that real frameworks and serializers wrote for the tests of package profile.
func frameworkValues(t testing.TB) map[string][]byte {
	t.Helper()
	fromHex := func(text string) (string, error) { b, err := hex.DecodeString(text); return string(b), err }
	values := map[string][]byte{}
	for file, decode := range map[string]func(string) (string, error){"samples": strconv.Unquote, "values": fromHex} {
		text, err := os.ReadFile("../../../internal/profile/testdata/" + file + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
			value, err := decode(fields[2])
			if err != nil {
				t.Fatalf("%s: %v", fields[0], err)
			}
			values[fields[0]] = []byte(value)
		}
	}
	return values
}

func tagged(data []byte) []byte { return append([]byte{0x81}, data...) }

// roundTrip checks that data survives encoding, and returns the encoded size.
func roundTrip(t testing.TB, data []byte) int {
	t.Helper()
	original := tagged(data)
	v := compress.Encode(original)
	decoded, err := v.Decode()
	if err != nil || decoded != string(original) || v.Tag() != original[0] || v.OriginalLen() != len(original) {
		t.Errorf("a value of %d bytes changed: %.40q", len(original), original)
	}
	if len(v) > len(original) {
		t.Errorf("a value of %d bytes grew to %d", len(original), len(v))
	}
	return len(v)
}

func TestEncode_ShrinksFrameworkValues(t *testing.T) {
	t.Parallel()
	maxPercent := map[string]int{
		"java-security-context": 15, "java-oidc": 20, "php-symfony": 40, "laravel": 55, "django-pickle": 70,
		"express-passport": 65, "rails-cache": 70,
	}
	values := frameworkValues(t)
	for name, value := range values {
		t.Logf("%s: %d → %d bytes", name, len(value), roundTrip(t, value))
	}
	for name, percent := range maxPercent {
		if got := roundTrip(t, values[name]) * 100 / len(values[name]); got > percent {
			t.Errorf("%s: got %d%% of the original, want at most %d%%", name, got, percent)
		}
	}
}

func TestEncode_ShrinksRandomTokens(t *testing.T) {
	t.Parallel()
	for _, n := range []int{500, 1000, 16<<10 - 1} {
		if got := roundTrip(t, token(1, n)); got > n*78/100 {
			t.Errorf("a token of %d bytes takes %d", n, got)
		}
	}
}

func TestEncode_KeepsOtherValuesRaw(t *testing.T) {
	t.Parallel()
	for name, value := range map[string][]byte{
		"short": token(1, 31), "random": randomBytes(1, 2000), "large": token(1, 16<<10),
	} {
		if got := roundTrip(t, value); got != len(value)+1 {
			t.Errorf("%s: got %d bytes, want %d", name, got, len(value)+1)
		}
	}
}

func TestEncode_ConcurrentRoundTripsOfAllSizes(t *testing.T) {
	t.Parallel()
	var wait sync.WaitGroup
	for seed := range byte(4) {
		wait.Go(func() {
			for n := 1; n < 20_000; n += 1 + n/100 {
				roundTrip(t, token(seed, n))
				roundTrip(t, append(bytes.Repeat([]byte{seed}, n/2), token(seed, n-n/2)...))
				roundTrip(t, append(randomBytes(seed, n/8), token(seed, n-n/8)...))
			}
		})
	}
	wait.Wait()
}

func FuzzEncode(f *testing.F) {
	f.Add(token(1, 600))
	for _, value := range frameworkValues(f) {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, data []byte) { roundTrip(t, data) })
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(compress.Encode(tagged(token(1, 600)))))
	for _, value := range frameworkValues(f) {
		f.Add([]byte(compress.Encode(tagged(value))))
	}
	f.Fuzz(func(t *testing.T, stored []byte) {
		v := compress.Value(stored)
		if original, err := v.Decode(); err == nil && len(original) != v.OriginalLen() {
			t.Errorf("got %d bytes, but the header has %d", len(original), v.OriginalLen())
		}
	})
}

func TestDecode_RejectsTruncatedValues(t *testing.T) {
	t.Parallel()
	v := compress.Encode(tagged(slices.Concat(frameworkValues(t)["php-symfony"], token(1, 100))))
	for length := range len(v) {
		if _, err := v[:length].Decode(); !errors.Is(err, compress.ErrMalformed) {
			t.Errorf("%d of %d bytes: %v", length, len(v), err)
		}
	}
}

// An attacker who can put text into a session must learn nothing from its size about the rest.
func TestEncode_SizeDoesNotRevealCorrectGuess(t *testing.T) {
	t.Parallel()
	secret := string(token(1, 200))
	size := func(guess string) int {
		return roundTrip(t, []byte(`{"csrf":"`+secret+`","returnTo":"`+guess+`"}`))
	}
	for _, known := range []int{1, 8, 40, 200} {
		wrong := string(token(2, known)) + strings.Repeat("A", 200-known)
		right := secret[:known] + strings.Repeat("A", 200-known)
		if size(right) != size(wrong) {
			t.Errorf("%d correct characters take %d bytes, and wrong ones %d", known, size(right), size(wrong))
		}
	}
}

// Replicas of different releases must encode alike. A change of this digest needs a new format level.
func TestEncode_IsFrozen(t *testing.T) {
	t.Parallel()
	const want = "599ecd7e766f751866110c00297620ef2350f20f0c7c5bddf75aa9bfe3f03ef5"
	digest := sha256.New()
	for seed := range byte(50) {
		n := 40 * int(seed)
		known := compress.Dictionary[n*2:][:n/4]
		digest.Write(compress.Encode(tagged(slices.Concat(token(seed, n), []byte(known), randomBytes(seed, n/10)))))
	}
	digest.Write([]byte(compress.Dictionary))
	if got := hex.EncodeToString(digest.Sum(nil)); got != want {
		t.Errorf("the digest of the encoded values is %s, want %s", got, want)
	}
}

func BenchmarkValue(b *testing.B) {
	values := frameworkValues(b)
	for name, original := range map[string][]byte{
		"spring": values["java-security-context"], "symfony": values["php-symfony"], "token": token(1, 1100),
	} {
		original = tagged(original)
		v := compress.Encode(original)
		b.Run(name+"/encode", func(b *testing.B) {
			for b.Loop() {
				compress.Encode(original)
			}
		})
		b.Run(name+"/decode", func(b *testing.B) {
			for b.Loop() {
				_, _ = v.Decode()
			}
		})
	}
}
