package compress_test

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"os"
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

// roundTrip checks that original survives encoding, and returns the encoded size.
func roundTrip(t testing.TB, original []byte) int {
	t.Helper()
	v := compress.Encode(original)
	if !bytes.Equal(v.Decode(), original) || v.FirstByte() != original[0] || v.OriginalLen() != len(original) {
		t.Errorf("a value of %d bytes changed: %.40q", len(original), original)
	}
	if len(v) > len(original)+compress.MaxGrowth {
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
	for _, n := range []int{500, 1000, 16 << 10} {
		if got := roundTrip(t, token(1, n)); got > n*85/100 {
			t.Errorf("a token of %d bytes takes %d", n, got)
		}
	}
}

func TestEncode_KeepsOtherValuesRaw(t *testing.T) {
	t.Parallel()
	for name, value := range map[string][]byte{
		"short": make([]byte, 32), "random": randomBytes(1, 2000), "large": make([]byte, 16<<10+1),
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
	f.Fuzz(func(t *testing.T, original []byte) { roundTrip(t, append([]byte{1}, original...)) })
}

func BenchmarkValue(b *testing.B) {
	values := frameworkValues(b)
	for name, original := range map[string][]byte{
		"spring": values["java-security-context"], "symfony": values["php-symfony"], "token": token(1, 1100),
	} {
		v := compress.Encode(original)
		b.Run(name+"/encode", func(b *testing.B) {
			for b.Loop() {
				compress.Encode(original)
			}
		})
		b.Run(name+"/decode", func(b *testing.B) {
			for b.Loop() {
				v.Decode()
			}
		})
	}
}
