package script

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func stringLibrary() functionTable {
	return functionTable{
		"byte":    stringByte,
		"char":    stringChar,
		"rep":     stringRep,
		"format":  stringFormat,
		"find":    stringFind,
		"match":   stringMatch,
		"gmatch":  stringGMatch,
		"gfind":   stringGMatch,
		"gsub":    stringGSub,
		"lower":   stringTransformer(flipCaseInRange('A', 'Z')),
		"upper":   stringTransformer(flipCaseInRange('a', 'z')),
		"reverse": stringTransformer(slices.Reverse[[]byte]),
		"len":     func(c luaCall) int { return c.pushResults(lua.LNumber(len(c.stringArg(1)))) },
		"sub": func(c luaCall) int {
			return c.pushResults(lua.LString(substring(c.stringArg(1), c.intArg(2), c.intArgOr(3, -1))))
		},
	}
}

// absolutePosition resolves a position that counts from the end of s if it is negative.
func absolutePosition(s string, i int) int {
	if i < 0 {
		return max(len(s)+i+1, 0)
	}
	return i
}

func substring(s string, first, last int) string {
	end := min(absolutePosition(s, last), len(s))
	return s[min(max(absolutePosition(s, first)-1, 0), end):end]
}

func stringTransformer(change func([]byte)) goFunction {
	return func(c luaCall) int {
		s := c.stringArg(1)
		c.chargeMemory(len(s))
		b := []byte(s)
		change(b)
		return c.pushResults(lua.LString(b))
	}
}

func flipCaseInRange(first, last byte) func([]byte) {
	return func(s []byte) {
		for i, b := range s {
			if first <= b && b <= last {
				s[i] ^= 'a' - 'A'
			}
		}
	}
}

func stringByte(c luaCall) int {
	first := c.intArgOr(2, 1)
	s := substring(c.stringArg(1), first, c.intArgOr(3, first))
	if len(s) > maxValues {
		c.throwf("stack overflow (string slice too long)")
	}
	for i := range len(s) {
		c.Push(lua.LNumber(s[i]))
	}
	return len(s)
}

func stringChar(c luaCall) int {
	c.chargeMemory(c.GetTop())
	s := make([]byte, c.GetTop())
	for i := range s {
		code := c.intArg(i + 1)
		c.checkArg(0 <= code && code <= 255, i+1, "invalid value")
		s[i] = byte(code)
	}
	return c.pushResults(lua.LString(s))
}

func stringRep(c luaCall) int {
	s, count := c.stringArg(1), max(c.intArg(2), 0)
	c.chargeMemoryForItems(count, len(s))
	return c.pushResults(lua.LString(strings.Repeat(s, count)))
}

// searchStartArg returns the offset at which find and match start.
func (c luaCall) searchStartArg(s string) int {
	return min(max(absolutePosition(s, c.intArgOr(3, 1))-1, 0), len(s))
}

func stringFind(c luaCall) int {
	m := newPatternMatcher(c)
	from := c.searchStartArg(m.subject)
	if c.ToBool(4) || !strings.ContainsAny(m.pattern, "^$*+?.([%-") {
		if i := c.indexSubstring(m.subject, m.pattern, from); i >= 0 {
			return c.pushResults(lua.LNumber(i+1), lua.LNumber(i+len(m.pattern)))
		}
	} else if m.search(from) {
		return c.pushResults(lua.LNumber(m.start+1), lua.LNumber(m.end)) +
			c.pushResults(m.captureValues()[:len(m.captures)]...)
	}
	return c.pushResults(lua.LNil)
}

// indexSubstring returns the index of needle in s at or after from. Because strings.Index cannot be interrupted, it is
// given only a short prefix of needle.
func (c luaCall) indexSubstring(s, needle string, from int) int {
	for ; ; from++ {
		c.checkInterrupt()
		i := strings.Index(s[from:], needle[:min(len(needle), 16)])
		if i < 0 {
			return -1
		}
		from += i
		if strings.HasPrefix(s[from:], needle) {
			return from
		}
	}
}

func stringMatch(c luaCall) int {
	if m := newPatternMatcher(c); m.search(c.searchStartArg(m.subject)) {
		return c.pushResults(m.captureValues()...)
	}
	return c.pushResults(lua.LNil)
}

func stringGMatch(c luaCall) int {
	subject := c.stringArg(1)
	pattern := c.stringArg(2)
	from := 0
	c.chargeMemory(2 * closureCost)
	return c.pushResults(newFunction("?", func(c luaCall) int {
		m := patternMatcher{c: c, subject: subject, pattern: pattern}
		if !m.search(from) {
			return 0
		}
		from = m.nextSearchOffset()
		return c.pushResults(m.captureValues()...)
	}))
}

func stringGSub(c luaCall) int {
	m := newPatternMatcher(c)
	with := c.Get(3)
	out := memoryLimitedBuffer{c: c}
	valid := lua.LVCanConvToString(with) || with.Type() == lua.LTTable || with.Type() == lua.LTFunction
	c.checkArg(valid, 3, "string/function/table expected")
	limit := c.intArgOr(4, len(m.subject)+1)
	if m.anchored {
		limit = min(limit, 1)
	}
	count, copied := 0, 0
	for from := 0; count < limit && m.search(from); from = m.nextSearchOffset() {
		out.write(m.subject[copied:m.start])
		m.writeReplacement(&out, with)
		count, copied = count+1, m.end
	}
	out.write(m.subject[copied:])
	return c.pushResults(out.value(), lua.LNumber(count))
}

// writeReplacement writes the replacement of the current match.
func (m *patternMatcher) writeReplacement(out *memoryLimitedBuffer, with lua.LValue) {
	var v lua.LValue
	switch with.Type() {
	case lua.LTFunction:
		v = m.c.invoke(with, m.captureValues()...)
	case lua.LTTable:
		v = m.c.GetTable(with, m.captureValue(0))
	default:
		m.expandTemplate(out, rawToString(with))
		return
	}
	s, ok := toString(v)
	if lua.LVIsFalse(v) {
		s = m.subject[m.start:m.end]
	} else if !ok {
		m.c.throwf("invalid replacement value (a %s)", v.Type())
	}
	out.write(s)
}

func (m *patternMatcher) expandTemplate(out *memoryLimitedBuffer, template string) {
	for {
		text, rest, found := strings.Cut(template, "%")
		out.write(text)
		if !found {
			return
		}
		switch b := byteAt(rest, 0); {
		case b == '0':
			out.write(m.subject[m.start:m.end])
		case isDigit(b):
			out.write(rawToString(m.captureValue(int(b - '1'))))
		default:
			out.write(string([]byte{b}))
		}
		template = rest[min(1, len(rest)):]
	}
}

// byteAt returns 0 outside of s.
func byteAt(s string, i int) byte {
	if i < 0 || i >= len(s) {
		return 0
	}
	return s[i]
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }
