package survey

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// Bounds on the length of a session id. The lower one is that of the built-in profiles.
const minIDBytes, maxIDBytes = 16, 256

var (
	uuidSyntax    = regexp.MustCompile(`[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	urlEscape     = regexp.MustCompile(`%[0-9A-F]{2}`) // stands for punctuation
	hexSyntax     = regexp.MustCompile(`^[0-9a-f]+$`)
	plainIDSyntax = regexp.MustCompile(`^[A-Za-z0-9_,=+/-]+$`) // what {id} matches
	// printableSyntax is the text that a pattern may have around its id.
	printableSyntax = regexp.MustCompile(`^[A-Za-z0-9 !#$%&()+,./:;<=>@\[\]^_{|}~-]*$`)
)

// frame is the constant text around the id of a key. The zero frame is that of a bare id.
type frame struct {
	anyStart       bool // other text precedes the prefix
	prefix, suffix string
	bareLength     int // of an id without a prefix, because nothing else tells such keys apart
}

// span is a part of a name.
type span struct{ start, end int }

// variableSpans returns the parts of a name that are not words, at most one between two colons. user counts as
// variable even if it is a word, where it precedes such a part or a colon.
func variableSpans(name, user string) (spans []span) {
	start := 0
	for segment := range strings.SplitSeq(name, ":") {
		if s, ok := variableSpan(segment, user); ok {
			spans = append(spans, span{start + s.start, start + s.end})
		}
		start += len(segment) + 1
	}
	return spans
}

// variableSpan strips the words from both ends of a segment. One with an e-mail address is variable as a whole.
func variableSpan(segment, user string) (s span, ok bool) {
	tokens := tokenSyntax.FindAllStringIndex(urlEscape.ReplaceAllString(segment, "%%%"), -1)
	first, last := len(tokens), -1
	uuid := uuidSyntax.FindStringIndex(segment)
	for i, t := range tokens {
		isInUUID := uuid != nil && t[0] < uuid[1] && t[1] > uuid[0]
		if isInUUID || !isWord(segment[t[0]:t[1]]) {
			first, last = min(first, i), i
		}
	}
	isAddress := strings.Index(segment, "@") > 0
	if isAddress || (user != "" && segment == user) {
		return span{0, len(segment)}, true
	}
	if first > 0 && segment[tokens[first-1][0]:tokens[first-1][1]] == user {
		first--
		last = max(last, first)
	}
	if last < 0 {
		return s, false
	}
	s = span{tokens[first][0], tokens[last][1]}
	if uuid != nil && s == (span{uuid[0], uuid[1]}) {
		return s, true
	}
	return span{idStart(segment, tokens[:first], s.start), idEnd(segment, tokens[last+1:], s.end)}, true
}

// isIDByte reports whether c is punctuation that random ids contain.
func isIDByte(c byte) bool { return strings.IndexByte("_-,=+/%", c) >= 0 }

// idStart moves the start of an id to the left, over the tokens that may belong to it.
func idStart(segment string, before [][]int, start int) int {
	for ; start > 0; start-- {
		if n := len(before) - 1; n >= 0 && before[n][1] == start {
			if isLongWord(segment[before[n][0]:start]) {
				return start + 1 // after the separator
			}
			start, before = before[n][0]+1, before[:n]
		} else if !isIDByte(segment[start-1]) {
			break
		}
	}
	return start
}

// idEnd is idStart for the other end.
func idEnd(segment string, after [][]int, end int) int {
	for ; end < len(segment); end++ {
		if len(after) > 0 && after[0][0] == end {
			if isLongWord(segment[end:after[0][1]]) {
				return end - 1
			}
			end, after = after[0][1]-1, after[1:]
		} else if !isIDByte(segment[end]) {
			break
		}
	}
	return end
}

// splitName finds the id in the name of a key. ok is false if nothing in it looks like a session id. user is the id of
// the key's user if that is known, because some applications put it before the session id.
func splitName(name, user string) (f frame, id string, ok bool) {
	if len(name) > contract.MaxPrefixBytes+maxIDBytes {
		return f, "", false
	}
	spans := variableSpans(name, user)
	i := len(spans) - 1
	for i >= 0 && spans[i].end-spans[i].start < minIDBytes {
		i--
	}
	if i < 0 {
		return f, "", false
	}
	end := spans[len(spans)-1].end
	for i > 0 && !tokenSyntax.MatchString(name[spans[i-1].end:spans[i].start]) {
		i-- // no word separates the two
	}
	start := spans[i].start
	f = frame{prefix: name[:start], suffix: name[end:]}
	if i > 0 {
		f.anyStart, f.prefix = true, name[spans[i-1].end:start]
	}
	if !tokenSyntax.MatchString(f.prefix) {
		f.bareLength = end - start
	}
	fits := start <= contract.MaxPrefixBytes && end-start <= maxIDBytes && len(f.suffix) <= maxSuffixBytes
	return f, name[start:end], fits && printableSyntax.MatchString(f.prefix+f.suffix)
}

// maxSuffixBytes keeps a pattern within contract.MaxPatternBytes.
const maxSuffixBytes = 40

// FirstWord returns the start of a name as a glob, such as "cache:*", or "*" if it does not start with a word.
func FirstWord(name string) string {
	word, _, found := strings.Cut(strings.TrimPrefix(name, ":"), ":")
	if !found || len(word) > contract.MaxPrefixBytes || !printableSyntax.MatchString(word) {
		return "*"
	}
	if _, isVariable := variableSpan(word, ""); isVariable {
		return "*"
	}
	leadingColon, _, _ := strings.Cut(name, word)
	return leadingColon + word + ":*"
}

// idStats describes the ids of a shape. The zero value has seen none.
type idStats struct {
	count, minLength, maxLength int
	notUUID, notHex, notPlain   bool
}

func statsOf(id string) idStats {
	return idStats{
		count: 1, minLength: len(id), maxLength: len(id), notUUID: uuidSyntax.FindString(id) != id,
		notHex: !hexSyntax.MatchString(id), notPlain: !plainIDSyntax.MatchString(id),
	}
}

func (s idStats) plus(other idStats) idStats {
	if s.count == 0 {
		return other
	}
	return idStats{
		count: s.count + other.count, minLength: min(s.minLength, other.minLength),
		maxLength: max(s.maxLength, other.maxLength),
		notUUID:   s.notUUID || other.notUUID, notHex: s.notHex || other.notHex, notPlain: s.notPlain || other.notPlain,
	}
}

// Some libraries print a random number without its leading zeros, so that one id in 16 is shorter.
const (
	lengthSlack          = 4   // by how much an id may be shorter than those of the sample
	minIDsForExactLength = 100 // a sample of this size has such an id with a probability of 99.8 %
)

// pattern returns the session key pattern of a frame. It errs on the side of matching, because a session that matches
// no pattern cannot be revoked.
func (f frame) pattern(ids idStats) string {
	var id string
	switch {
	case !ids.notUUID:
		id = "uuid"
	case f.bareLength == 0:
		id = fmt.Sprintf("%d+", minIDBytes)
	case ids.minLength == ids.maxLength && ids.count >= minIDsForExactLength:
		id = fmt.Sprint(ids.minLength)
	default:
		id = fmt.Sprintf("%d+", max(ids.minLength-lengthSlack, minIDBytes))
	}
	if ids.notPlain {
		id += ":any"
	} else if f.bareLength > 0 && !ids.notHex {
		id += ":hex"
	}
	pattern := f.prefix + "{id:" + id + "}" + f.suffix
	if f.anyStart {
		return "*" + pattern
	}
	return pattern
}
