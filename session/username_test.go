package session_test

import (
	"math/rand/v2"
	"testing"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/hydrastore/hydrastore/session"
)

func TestFoldUserName_EquivalentSpellings(t *testing.T) {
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
			if got, err := session.FoldUserName(spelling); err != nil || got != spellings[0] {
				t.Errorf("FoldUserName(%+q) = %+q, %v; want %+q", spelling, got, err, spellings[0])
			}
		}
	}
}

// A later Unicode version may define a composition for such a character, and nodes would then disagree on the name.
func TestFoldUserName_RejectsUnassigned(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"ada\u0378", "\U0001c000", "\uffff"} {
		if got, err := session.FoldUserName(name); session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("FoldUserName(%+q) = %+q, %v; want an error", name, got, err)
		}
	}
}

// Names are folded repeatedly: on the way into the log, out of lists and back from clients.
func TestFoldUserName_IsIdempotent(t *testing.T) {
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
		once, err := session.FoldUserName(name)
		if err != nil {
			continue // letters that are newer than the pinned tables
		}
		if twice, err := session.FoldUserName(once); err != nil || twice != once {
			t.Fatalf("seed %d: %+q folds to %+q, and that to %+q, %v", seed, name, once, twice, err)
		}
		if other, err := session.FoldUserName(norm.NFD.String(name)); err != nil || other != once {
			t.Fatalf("seed %d: %+q folds to %+q, and decomposed to %+q, %v", seed, name, once, other, err)
		}
	}
}
