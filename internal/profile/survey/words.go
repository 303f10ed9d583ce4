package survey

import (
	"regexp"
	"slices"
	"strings"
)

// The names of keys and fields mix words, which a programmer chose, with ids, which may be secret. A survey shows only
// the words.

// maxWordBytes is the longest run of letters that passes for a word.
const maxWordBytes = 15

var (
	// A token is a run of letters and digits.
	tokenSyntax = regexp.MustCompile(`[A-Za-z0-9]+`)
	// A word is in one case or in camel case, and may end in a small number, as "oauth2" does.
	wordSyntax = regexp.MustCompile(`^(?:[a-z]*(?:[A-Z][a-z]{2,})*(?:I[dD])?|[A-Z]*(?:[a-z]{3,})?)[0-9]{0,2}$`)
	wordPart   = regexp.MustCompile(`[A-Z]+[a-z]*|[a-z]+|[0-9]+`)
)

func isWord(token string) bool {
	isTooLong := func(part string) bool { return len(part) > maxWordBytes }
	return wordSyntax.MatchString(token) && !slices.ContainsFunc(wordPart.FindAllString(token, -1), isTooLong)
}

// isLongWord reports whether a token is a word that a random id is unlikely to start or end with.
func isLongWord(token string) bool {
	return len(strings.TrimRight(token, "0123456789")) >= 3 && isWord(token)
}

// lowerWords splits a name at punctuation and at changes of case: "auth_userId" has "auth", "user" and "id".
func lowerWords(name string) []string {
	words := wordPart.FindAllString(name, -1)
	for i, word := range words {
		words[i] = strings.ToLower(word)
	}
	return words
}

// hasWord reports whether a name has a word that a pattern matches.
func hasWord(name string, pattern *regexp.Regexp) bool {
	return slices.ContainsFunc(lowerWords(name), pattern.MatchString)
}
