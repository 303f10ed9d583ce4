package username_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"
	"unsafe"

	"golang.org/x/text/unicode/norm"

	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

func TestFold_EquivalentSpellings(t *testing.T) {
	t.Parallel()
	for _, spellings := range [][]string{
		{"jos\u00e9", "jose\u0301", "JOS\u00c9", "JOSE\u0301"},
		{"\u01f0", "j\u030c", "J\u030c"}, // a small j with caron is one character, a capital one is two
		{"fiona", "\ufb01ona", "\uff26\uff29\uff2f\uff2e\uff21"},
		{"ada", "\u00a0ada\u3000"},
		{"\u03bd\u03b9\u03ba\u03b7", "\u039d\u0399\u039a\u0397"},
		{"\u03b1\u03b9", "\u0391\u0399"},
	} {
		for _, spelling := range spellings {
			if got, err := username.Fold(spelling); err != nil || got != spellings[0] {
				t.Errorf("FoldUserName(%+q) = %+q, %v; want %+q", spelling, got, err, spellings[0])
			}
		}
	}
}

func TestFold_DoesNotRetainRequest(t *testing.T) {
	t.Parallel()
	request := "ada" + strings.Repeat(" ", 1<<20)
	for _, name := range []string{request, request[:3]} {
		got, err := username.Fold(name)
		if err != nil || got != "ada" || unsafe.StringData(got) == unsafe.StringData(request) {
			t.Errorf("%d bytes: got %q, %v; want a copy of the name", len(name), got, err)
		}
	}
}

// A later Unicode version may define a composition for such a character, and nodes would then disagree on the name.
func TestFold_RejectsUnassigned(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"ada\u0378", "\U0001c000", "\uffff"} {
		if got, err := username.Fold(name); session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("FoldUserName(%+q) = %+q, %v; want an error", name, got, err)
		}
	}
}

// Names are folded repeatedly: on the way into the log, out of lists and back from clients.
func TestFold_IsIdempotent(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	draw := func() rune {
		for {
			r := rune(random.IntN(0x3100))
			if random.IntN(3) == 0 {
				r = rune(0x300 + random.IntN(0x70)) // marks
			}
			if unicode.IsLetter(r) || unicode.IsMark(r) {
				return r
			}
		}
	}
	for range 20_000 {
		name := string([]rune{draw(), draw(), draw(), draw()})
		once, err := username.Fold(name)
		if err != nil {
			continue // letters that are newer than the pinned tables
		}
		if twice, err := username.Fold(once); err != nil || twice != once {
			t.Fatalf("seed %d: %+q folds to %+q, and that to %+q, %v", seed, name, once, twice, err)
		}
		if other, err := username.Fold(norm.NFD.String(name)); err != nil || other != once {
			t.Fatalf("seed %d: %+q folds to %+q, and decomposed to %+q, %v", seed, name, once, other, err)
		}
	}
}

func TestFold(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"ADMIN": "admin", "  Ada\t": "ada", "ÄRGER": "ärger", "ΣΊΣΥΦΟΣ": "σίσυφοσ", "σίσυφος": "σίσυφοσ",
		"K": "k" /* the Kelvin sign */, "用户": "用户", "a b": "a b", "x@Example.ORG": "x@example.org",
		strings.Repeat("A", 128): strings.Repeat("a", 128),
	} {
		if got, err := username.Fold(in); err != nil || got != want {
			t.Errorf("FoldUserName(%q) = %q, %v; want %q", in, got, err, want)
		}
	}
	for _, in := range []string{
		"", "   ", "a\x00b", "a\nb", "\xff", strings.Repeat("a", 129), "\ufffd", "shop/42", "a／b",
	} {
		if got, err := username.Fold(in); err == nil {
			t.Errorf("FoldUserName(%q) = %q; want an error", in, got)
		}
	}
}

// Folding a folded name changes nothing, and all spellings that Unicode folds together fold to one.
func TestFold_MatchesUnicodeFolding(t *testing.T) {
	t.Parallel()
	for r := rune(1); r <= unicode.MaxRune; r++ {
		if unicode.IsControl(r) || unicode.IsSpace(r) || (r >= 0xd800 && r < 0xe000) || r == 0xfffd {
			continue
		}
		if strings.Contains(norm.NFKC.String(string(r)), "/") {
			continue // it decomposes to a string with a slash, as U+2100 does
		}
		once, err := username.Fold(string(r))
		if err != nil && unicode.In(r, unicode.L, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Cf, unicode.Co) {
			t.Fatalf("%U: %v", r, err)
		}
		if twice, _ := username.Fold(once); twice != once {
			t.Errorf("%U folds to %q and that to %q", r, once, twice)
		}
		if other, _ := username.Fold(string(unicode.SimpleFold(r))); other != once {
			t.Errorf("%U folds to %q, its other case to %q", r, once, other)
		}
	}
}
