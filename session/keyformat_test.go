package session_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/session"
)

// shapes are the key formats as the other systems document them.
var shapes = map[session.KeyFormat]*regexp.Regexp{
	session.KeyNative:  regexp.MustCompile(`^hs_[A-Za-z0-9_-]{48}$`),
	session.KeyHex32:   regexp.MustCompile(`^[0-9a-f]{32}$`),
	session.KeyHex64:   regexp.MustCompile(`^[0-9a-f]{64}$`),
	session.KeyAlnum25: regexp.MustCompile(`^[A-Za-z0-9]{25}$`),
	session.KeyWS:      regexp.MustCompile(`^ws:ann:7:[A-Za-z0-9]{22}$`),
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

func TestKeyFormat_Shapes(t *testing.T) {
	t.Parallel()
	if len(shapes) != len(session.KeyFormats()) {
		t.Fatalf("%d shapes of %d formats", len(shapes), len(session.KeyFormats()))
	}
	for _, format := range session.KeyFormats() {
		seen := map[session.KeyHash]bool{}
		for range 200 {
			k := keyIn(t, format)
			back, err := session.ParseKey(k.Reveal())
			if err != nil || back != k || back.Format() != format || !shapes[format].MatchString(k.Reveal()) {
				t.Fatalf("%s: %q, %v", format, k.Reveal(), err)
			}
			if seen[k.Hash()] {
				t.Fatalf("%s: drawn twice", format)
			}
			seen[k.Hash()] = true
		}
	}
	if _, err := session.NewKeyFor("ann", "hex16", rand.Reader); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("an unknown format: %v", err)
	}
	if _, err := session.NewKeyFor("ann", session.KeyHex32, bytes.NewReader(make([]byte, 31))); err == nil {
		t.Error("31 bytes made a key")
	}
}

// Nodes of any version re-encode a sealed successor from its secret, so the encoding must never change.
func TestKeyFormat_EncodingIsStable(t *testing.T) {
	t.Parallel()
	counting := make([]byte, 32)
	for i := range counting {
		counting[i] = byte(i + 1)
	}
	for _, c := range []struct {
		format session.KeyFormat
		secret []byte
		want   string
	}{
		{session.KeyHex32, counting, "0102030405060708090a0b0c0d0e0f10"},
		{session.KeyHex64, counting, "0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f20"},
		{session.KeyAlnum25, counting, "my5rsNSFlKgaWqQ4mb8gdEqno"},
		{session.KeyWS, counting, "ws:ann:7:rsNSFlKgaWqQ4mb8gdEqno"},
		{session.KeyAlnum25, bytes.Repeat([]byte{0xff}, 32), "WZWm8LLG7HjnuCA2j5rOw8Xp1"},
		{session.KeyWS, make([]byte, 32), "ws:ann:7:0000000000000000000000"},
	} {
		k, err := session.NewKeyFor("ann", c.format, bytes.NewReader(c.secret))
		if got := k.WithSessionNumber(7).Reveal(); err != nil || got != c.want {
			t.Errorf("%s: %q, %v, want %q", c.format, got, err, c.want)
		}
	}
}

// No two strings are the same key, apart from the session number, which MatchesSessionNumber checks.
func TestKeyFormat_ChangedCharacterChangesKey(t *testing.T) {
	t.Parallel()
	for _, format := range session.KeyFormats() {
		k := keyIn(t, format)
		text := k.Reveal()
		for i := range text {
			for _, c := range []byte("0aAgz-_:%. \x00\xff") {
				changed := text[:i] + string(c) + text[i+1:]
				other, err := session.ParseKey(changed)
				switch {
				case changed == text:
				case err != nil && session.CodeOf(err) != session.CodeUnauthenticated:
					t.Fatalf("%s: %v", format, err)
				case err == nil && other.Hash() == k.Hash() && other.MatchesSessionNumber(7):
					t.Fatalf("%q and %q are one key", text, changed)
				}
			}
		}
		for _, other := range []string{text + "0", text[:len(text)-1], " " + text, text + "\n", strings.Repeat("é",
			len(text)/2)} {
			if _, err := session.ParseKey(other); session.CodeOf(err) != session.CodeUnauthenticated {
				t.Errorf("ParseKey(%q): %v", other, err)
			}
		}
	}
	if _, err := session.ParseKey(strings.ToUpper(keyIn(t, session.KeyHex64).Reveal())); err == nil {
		t.Error("upper-case hex is a key")
	}
}

func TestKeyWS_RequiresCanonicalEncoding(t *testing.T) {
	t.Parallel()
	const auth = "zfFG136kSzzfFG136kSz12"
	for text, want := range map[string]bool{
		"ws:ann:7:" + auth:                              true,
		"ws:ann:18446744073709551615:" + auth:           true,
		"ws:ann%3Ax:7:" + auth:                          true, // a name with a colon
		"ws:zo%C3%AB+b:7:" + auth:                       true,
		"ws:ann:0:" + auth:                              false,
		"ws:ann:07:" + auth:                             false,
		"ws:ann:+7:" + auth:                             false,
		"ws:ann:-7:" + auth:                             false,
		"ws:ann:18446744073709551616:" + auth:           false,
		"ws:ann::" + auth:                               false,
		"ws::7:" + auth:                                 false,
		"ws:Ann:7:" + auth:                              false, // names are folded
		"ws:ann%3ax:7:" + auth:                          false,
		"ws:%61nn:7:" + auth:                            false,
		"ws:zoë:7:" + auth:                              false,
		"ws:an%:7:" + auth:                              false,
		"ws:%00:7:" + auth:                              false,
		"ws:%FF:7:" + auth:                              false,
		"ws:ann:7:" + auth + ":.FS":                     false,
		"ws:ann:7:" + auth[:21]:                         false,
		"ws:ann:7:" + auth[:21] + "_":                   false,
		"ws:ann:7":                                      false,
		"ws:":                                           false,
		"WS:ann:7:" + auth:                              false,
		"ws:" + strings.Repeat("a", 128) + ":7:" + auth: true,
		"ws:" + strings.Repeat("a", 129) + ":7:" + auth: false,
	} {
		if _, err := session.ParseKey(text); (err == nil) != want {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestKey_MaxLength(t *testing.T) {
	t.Parallel()
	k, err := session.NewKeyFor(strings.Repeat("ß", session.MaxUserNameBytes/2), session.KeyWS, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	text := k.WithSessionNumber(1<<64 - 1).Reveal()
	if _, err := session.ParseKey(text); err != nil || len(text) != session.MaxKeyBytes {
		t.Errorf("%d bytes, %v; want %d", len(text), err, session.MaxKeyBytes)
	}
}

// The session number is not part of the hash and is checked separately.
func TestKey_SessionNumber(t *testing.T) {
	t.Parallel()
	k, err := session.NewKeyFor("ann", session.KeyWS, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := session.ParseKey(k.Reveal()); err == nil || !k.HasSessionNumber() || k.MatchesSessionNumber(0) ||
		k.MatchesSessionNumber(7) ||
		k.Format() != session.KeyWS {
		t.Error("a key without number is a key")
	}
	seventh, eighth := k.WithSessionNumber(7), k.WithSessionNumber(8)
	if seventh.Hash() != k.Hash() || seventh.Hash() != eighth.Hash() || !seventh.MatchesSessionNumber(7) ||
		seventh.MatchesSessionNumber(8) ||
		eighth.MatchesSessionNumber(7) {
		t.Error("MatchesNumber returned the wrong result")
	}
	bob, err := session.ParseKey(strings.Replace(seventh.Reveal(), "ann", "bob", 1))
	if err != nil || bob.Hash() == seventh.Hash() {
		t.Error("another user's key has the same hash")
	}
	if native := newKey(t); native.HasSessionNumber() || !native.MatchesSessionNumber(3) ||
		native.WithSessionNumber(3) != native {
		t.Error("a native key has a number")
	}
}

func TestKeyFormat_AllAreRedacted(t *testing.T) {
	t.Parallel()
	for _, format := range session.KeyFormats() {
		k := keyIn(t, format)
		text := k.Reveal()
		shown := fmt.Sprintf("%v %+v %#v %s %q %x", k, k, k, k, k, k)
		if strings.Contains(shown, text[len(text)-20:]) || !strings.Contains(shown, "[redacted]") {
			t.Errorf("%s shows as %s", format, shown)
		}
	}
}
