package passwordpolicy

import (
	_ "embed"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// commonPasswords holds the 3,000 most common passwords of sufficient length (ASVS 5.0, 6.2.4): lower case, one per
// line, sorted. docs/dependencies.md names the source.
//
//go:embed common_passwords.txt
var commonPasswords string

// contextWords are what users choose for this product, for a first password, or when they must change one (ASVS 5.0,
// 6.1.2).
const contextWords = "hydrastore hydra session sessions redis cluster console admin administrator root login user " +
	"service backup helpdesk password passphrase secret default changeme welcome letmein company temp test " +
	"spring summer autumn fall winter january february march april may june july august september october november " +
	"december"

const (
	// maxAffixRunes is how many digits and symbols around a word a guessing attack tries early: a year and two more.
	maxAffixRunes = 6
	// maxPatternRunes bounds the unit of a repetition that counts as guessable.
	maxPatternRunes = 4
)

// stem returns a password in lower case, without the digits and symbols around it, and with letters in place of those
// that usually stand for them: W1nter2026! becomes winter. It returns "" if the password is no decorated word.
func stem(password string) string {
	lower := strings.ToLower(password)
	word := strings.TrimFunc(lower, func(r rune) bool { return !unicode.IsLetter(r) })
	if len([]rune(lower))-len([]rune(word)) > maxAffixRunes {
		return ""
	}
	return strings.Map(letterOf, word)
}

func letterOf(r rune) rune {
	const symbols, letters = "013457@$!", "oieastasi"
	if i := strings.IndexRune(symbols, r); i >= 0 {
		return rune(letters[i])
	}
	return r
}

// builtInSets holds the common passwords and the context words.
type builtInSets struct{ entries, stems map[string]bool }

// builtIn is indexed on first use. Any user can cause checks, so they must not scan the lists.
var builtIn = sync.OnceValue(func() builtInSets {
	sets := builtInSets{entries: map[string]bool{}, stems: map[string]bool{}}
	for _, list := range []string{commonPasswords, contextWords} {
		for entry := range strings.FieldsSeq(list) {
			sets.entries[entry] = true
			sets.stems[stem(entry)] = true
		}
	}
	return sets
})

// isBuiltIn reports whether a password is a common one or a context word, or has the stem of one.
func isBuiltIn(password string) bool {
	sets, word := builtIn(), stem(password)
	return sets.entries[strings.ToLower(password)] || (word != "" && sets.stems[word])
}

// isPattern reports whether a password repeats a few characters, or runs through the alphabet or the digits.
func isPattern(password string) bool {
	runes := []rune(strings.ToLower(password))
	for unit := 1; unit <= maxPatternRunes && unit < len(runes); unit++ {
		if slices.Equal(runes[unit:], runes[:len(runes)-unit]) {
			return true
		}
	}
	return isRun(runes, 1) || isRun(runes, -1)
}

func isRun(runes []rune, step rune) bool {
	for i := 1; i < len(runes); i++ {
		if runes[i] != runes[i-1]+step {
			return false
		}
	}
	return true
}
