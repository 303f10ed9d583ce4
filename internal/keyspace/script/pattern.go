package script

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// patternMatcher matches Lua patterns (Lua 5.1 Reference Manual, 5.4.1) by backtracking. Unlike the matcher of
// gopher-lua, it can be interrupted and has a small stack.
type patternMatcher struct {
	c                luaCall
	subject, pattern string
	anchored         bool // the pattern starts with a ^ that is an anchor
	depth            int

	start, end int // of the current match
	captures   []capture
}

// capture is a range of the subject. Its end may also be unfinished or positionOnly.
type capture struct{ start, end int }

const (
	unfinished   = -1
	positionOnly = -2
	maxCaptures  = 32 // LUA_MAXCAPTURES
)

func newPatternMatcher(c luaCall) *patternMatcher {
	return &patternMatcher{
		c: c, subject: c.stringArg(1), pattern: c.stringArg(2), anchored: byteAt(c.stringArg(2), 0) == '^',
	}
}

// search finds the first match that starts at or after an offset.
func (m *patternMatcher) search(from int) bool {
	m.captures = m.captures[:0]
	for m.start = from; m.start <= len(m.subject); m.start++ {
		if m.anchored {
			return m.match(from, m.pattern[1:])
		}
		if m.match(m.start, m.pattern) {
			return true
		}
	}
	return false
}

// nextSearchOffset returns the offset from which to search for the next match.
func (m *patternMatcher) nextSearchOffset() int { return max(m.end, m.start+1) }

// captureValues returns the captures, or the whole match if there are none.
func (m *patternMatcher) captureValues() []lua.LValue {
	values := make([]lua.LValue, max(len(m.captures), 1))
	for i := range values {
		values[i] = m.captureValue(i)
	}
	return values
}

func (m *patternMatcher) captureValue(i int) lua.LValue {
	switch {
	case i == 0 && len(m.captures) == 0:
		return lua.LString(m.subject[m.start:m.end])
	case i >= len(m.captures):
		m.c.throwf("invalid capture index")
	case m.captures[i].end == unfinished:
		m.c.throwf("unfinished capture")
	case m.captures[i].end == positionOnly:
		return lua.LNumber(m.captures[i].start + 1)
	}
	return lua.LString(m.subject[m.captures[i].start:m.captures[i].end])
}

// match reports whether pattern p matches at offset i, and sets m.end if so.
func (m *patternMatcher) match(i int, p string) bool {
	m.depth++
	if m.depth > maxNesting {
		m.c.throwf("pattern too complex")
	}
	matched := m.matchSequence(i, p)
	m.depth--
	return matched
}

func (m *patternMatcher) matchSequence(i int, p string) bool {
	for ok := true; ok; {
		m.c.checkInterrupt()
		switch {
		case p == "" || p == "$":
			m.end = i
			return p == "" || i == len(m.subject)
		case strings.HasPrefix(p, "()"):
			return m.openCapture(capture{i, positionOnly}, p[2:])
		case p[0] == '(':
			return m.openCapture(capture{i, unfinished}, p[1:])
		case p[0] == ')':
			return m.closeCapture(i, p[1:])
		case strings.HasPrefix(p, "%b"):
			i, ok = m.matchBalanced(i, p[2:])
			p = p[4:]
		case strings.HasPrefix(p, "%f"):
			p, ok = m.matchFrontier(i, p[2:])
		case p[0] == '%' && isDigit(byteAt(p, 1)):
			i, ok = m.matchBackReference(i, int(p[1])-'1')
			p = p[2:]
		default:
			class, rest := m.cutClass(p)
			if strings.IndexByte("?*+-", byteAt(rest, 0)) >= 0 {
				return m.matchRepeat(i, class, rest[0], rest[1:])
			}
			ok = m.matchesClass(i, class)
			i++
			p = rest
		}
	}
	return false
}

func (m *patternMatcher) matchRepeat(i int, class string, quantifier byte, rest string) bool {
	if quantifier == '-' {
		for ; !m.match(i, rest); i++ {
			if !m.matchesClass(i, class) {
				return false
			}
		}
		return true
	}
	end := i
	for m.matchesClass(end, class) && (quantifier != '?' || end == i) {
		m.c.checkInterrupt()
		end++
	}
	for ; end > i; end-- {
		if m.match(end, rest) {
			return true
		}
	}
	return quantifier != '+' && m.match(i, rest)
}

func (m *patternMatcher) openCapture(opened capture, rest string) bool {
	if len(m.captures) == maxCaptures {
		m.c.throwf("too many captures")
	}
	m.captures = append(m.captures, opened)
	if m.match(opened.start, rest) {
		return true
	}
	m.captures = m.captures[:len(m.captures)-1]
	return false
}

func (m *patternMatcher) closeCapture(i int, rest string) bool {
	for n, open := range slices.Backward(m.captures) {
		if open.end == unfinished {
			m.captures[n].end = i
			if m.match(i, rest) {
				return true
			}
			m.captures[n].end = unfinished
			return false
		}
	}
	m.c.throwf("invalid pattern capture")
	return false
}

func (m *patternMatcher) matchBalanced(i int, pair string) (end int, ok bool) {
	if len(pair) < 2 {
		m.c.throwf("unbalanced pattern")
	}
	if !strings.HasPrefix(m.subject[i:], pair[:1]) {
		return 0, false
	}
	open := 1
	for i++; i < len(m.subject) && open > 0; i++ {
		switch m.subject[i] {
		case pair[1]:
			open--
		case pair[0]:
			open++
		}
	}
	return i, open == 0
}

func (m *patternMatcher) matchFrontier(i int, p string) (rest string, ok bool) {
	if byteAt(p, 0) != '[' {
		m.c.throwf("missing '[' after '%%f' in pattern")
	}
	set, rest := m.cutClass(p)
	return rest, !matchesBracketSet(byteAt(m.subject, i-1), set) && matchesBracketSet(byteAt(m.subject, i), set)
}

func (m *patternMatcher) matchBackReference(i, n int) (end int, ok bool) {
	if n < 0 || n >= len(m.captures) || m.captures[n].end == unfinished {
		m.c.throwf("invalid capture index")
	}
	text, ok := m.captureValue(n).(lua.LString)
	return i + len(text), ok && strings.HasPrefix(m.subject[i:], string(text))
}

// cutClass splits p after its first character class.
func (m *patternMatcher) cutClass(p string) (class, rest string) {
	switch p[0] {
	case '%':
		if len(p) == 1 {
			m.c.throwf("malformed pattern (ends with '%%')")
		}
		return p[:2], p[2:]
	case '[':
		first := len(p) - len(strings.TrimPrefix(p[1:], "^"))
		for i := first; i < len(p); i++ {
			if p[i] == '%' {
				i++
			} else if p[i] == ']' && i > first {
				return p[:i+1], p[i+1:]
			}
		}
		m.c.throwf("malformed pattern (missing ']')")
	}
	return p[:1], p[1:]
}

func (m *patternMatcher) matchesClass(i int, class string) bool {
	switch {
	case i >= len(m.subject):
		return false
	case class[0] == '%':
		return matchesCharacterClass(m.subject[i], class[1])
	case class[0] == '[':
		return matchesBracketSet(m.subject[i], class)
	}
	return class == "." || class[0] == m.subject[i]
}

// matchesBracketSet reports whether b is in a set such as [^%d_a-f].
func matchesBracketSet(b byte, set string) bool {
	set, negated := strings.CutPrefix(set[1:len(set)-1], "^")
	found := false
	for set != "" && !found {
		switch {
		case len(set) > 1 && set[0] == '%':
			found, set = matchesCharacterClass(b, set[1]), set[2:]
		case len(set) > 2 && set[1] == '-':
			found, set = set[0] <= b && b <= set[2], set[3:]
		default:
			found, set = set[0] == b, set[1:]
		}
	}
	return found != negated
}

// matchesCharacterClass reports whether b matches % followed by name, in the C locale.
func matchesCharacterClass(b, name byte) bool {
	const lowercase = 'a' - 'A'
	letter := 'a' <= b|lowercase && b|lowercase <= 'z'
	var found bool
	switch name | lowercase {
	case 'a':
		found = letter
	case 'c':
		found = b < ' ' || b == 0x7f
	case 'd':
		found = isDigit(b)
	case 'l':
		found = letter && b >= 'a'
	case 'p':
		found = ' ' < b && b < 0x7f && !letter && !isDigit(b)
	case 's':
		found = strings.IndexByte(whitespace, b) >= 0
	case 'u':
		found = letter && b < 'a'
	case 'w':
		found = letter || isDigit(b)
	case 'x':
		found = isDigit(b) || (letter && b|lowercase <= 'f')
	case 'z':
		found = b == 0
	default:
		return b == name
	}
	return found == (name >= 'a')
}
