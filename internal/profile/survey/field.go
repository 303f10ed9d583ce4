package survey

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

// How surely a field holds the user who is logged in. An id ranks above a name, because users can change their names.
const (
	rankConfigured = 2000 // the operator has named the field
	rankBuiltin    = 1000 // a built-in profile finds the user
	rankUserID     = 100  // user_id, userId, user.id
	rankShortID    = 85   // uid, sub
	rankOtherID    = 80   // account_id, customer.id
	rankUser       = 70   // user, principal
	rankName       = 60   // username, user.name
	rankEmail      = 45
	rankWholeValue = 10

	depthPenalty = 3  // for each step of the path
	listPenalty  = 12 // for each step into a list, which may hold other users
)

const (
	otherUsers = `account|member|customer|principal|identity|person|admin|login|subject|auth|profile|player|employee`
	idNames    = `(?:id|pk|uuid|guid|key|identifier)`
)

// The patterns match the words of the last one or two names of a path, in lower case and without punctuation.
var fieldRanks = []struct {
	last, withParent *regexp.Regexp
	rank             int
}{
	{regexp.MustCompile(`user` + idNames + `$`), regexp.MustCompile(`user(?:info|data)? ` + idNames + `$`), rankUserID},
	{regexp.MustCompile(`^(?:auth|user|login|session)?(?:uid|sub)$`), nil, rankShortID},
	{
		regexp.MustCompile(`(?:` + otherUsers + `)(?:id|pk|uuid|guid)$`),
		regexp.MustCompile(`(?:` + otherUsers + `) (?:id|pk|uuid|guid)$`), rankOtherID,
	},
	{regexp.MustCompile(`(?:user|principal|identity|subject|account|^login|loggedinas)$`), nil, rankUser},
	{
		regexp.MustCompile(`(?:user|login|principal|account|^u)name$`),
		regexp.MustCompile(`(?:user|principal|account) name$`), rankName,
	},
	{regexp.MustCompile(`email(?:address)?$`), nil, rankEmail},
}

// otherPerson matches the words of fields that name a user who is not logged in, or not yet, and of those that
// hold a visitor's input.
var otherPerson = regexp.MustCompile(
	`^(?:impersonat.*|original|previous|last|old|pending|partial|target|invite.*|reset|flash|guest|anon.*|visitor|` +
		`mfa|otp|totp|tfa|factor|unverified|form|input|params|query|draft)$`)

// wholeUserID matches a value that is nothing but the id of a user: a number that is no Unix time, a UUID or an
// address.
var wholeUserID = regexp.MustCompile(`^(?:[1-9][0-9]{0,8}|` + uuidSyntax.String() + `|[\w.+-]+@[\w.-]+)$`)

// maxUserBytes is the longest text that passes for the id of a user.
const maxUserBytes = 256

// rankField returns how surely a field holds the user, or 0 if it does not look like one.
func rankField(f payload.Field) int {
	isText := utf8.ValidString(f.Text) && !strings.ContainsFunc(f.Text, unicode.IsControl)
	switch {
	case f.Text == "" || f.Text == "0" || len(f.Text) > maxUserBytes || !isText:
		return 0
	case pathBytes(f) > contract.MaxUserFieldBytes:
		return 0
	case len(f.Path) == 0 && wholeUserID.MatchString(f.Text):
		return rankWholeValue
	}
	var names []string
	penalty := depthPenalty * len(f.Path)
	for _, step := range f.Path {
		switch {
		case hasWord(step.Name, otherPerson):
			return 0
		case strings.Trim(step.Name, "0123456789") == "":
			penalty += listPenalty
		default:
			names = append(names, strings.Join(slices.DeleteFunc(lowerWords(pathName(step.Name)), isNumber), ""))
		}
	}
	if len(names) == 0 {
		return 0
	}
	last, withParent := names[len(names)-1], strings.Join(names[max(len(names)-2, 0):], " ")
	for _, r := range fieldRanks {
		if r.last.MatchString(last) || (r.withParent != nil && r.withParent.MatchString(withParent)) {
			return max(r.rank-penalty, 1)
		}
	}
	return 0
}

// selects reports whether a path leads to a field that has a value.
func selects(path payload.Path, f payload.Field) bool {
	return f.Text != "" && f.Text != "0" &&
		slices.EqualFunc(path, f.Path, func(s payload.PathStep, f payload.FieldStep) bool { return s.Matches(f.Name) })
}

// pathBytes returns at least the length of a field's path.
func pathBytes(f payload.Field) (n int) {
	for _, step := range f.Path {
		n += len(step.Name) + len("[].")
	}
	return n
}

func isNumber(word string) bool { return word[0] <= '9' }

// unsafeInPath matches the characters of a name that have a meaning in a path, or that a terminal might interpret.
var unsafeInPath = regexp.MustCompile(`[^A-Za-z0-9 !#$%&()+,./:;<=>@^_{}~-]`)

// pathName returns a step of a path that selects a member. Wildcards stand for the parts of its name that are not
// words, since they may be secret or differ between sessions.
func pathName(name string) string {
	name = uuidSyntax.ReplaceAllString(name, "\x00")
	name = tokenSyntax.ReplaceAllStringFunc(name, func(token string) string {
		if isWord(token) {
			return token
		}
		return "\x00"
	})
	if strings.Index(name, "@") > 0 { // an address
		return "*"
	}
	name = unsafeInPath.ReplaceAllString(name, "*")
	if strings.Contains(name, ".") {
		return "[" + name + "]"
	}
	return name
}

// fieldPath returns the path of a field, and the encodings of the members on it in the form of a profile's "nested".
func fieldPath(f payload.Field) (path string, nested map[string][]string) {
	var steps []string
	for _, step := range f.Path {
		steps = append(steps, pathName(step.Name))
		if step.Encoding == "" {
			continue
		}
		if nested == nil {
			nested = map[string][]string{}
		}
		nested[strings.Join(steps, ".")] = []string{step.Encoding}
	}
	if len(steps) == 0 {
		return ".", nil
	}
	return strings.Join(steps, "."), nested
}
