package script

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func stringLibrary() functions {
	return functions{
		"byte":    stringByte,
		"char":    stringChar,
		"rep":     stringRep,
		"format":  stringFormat,
		"find":    stringFind,
		"match":   stringMatch,
		"gmatch":  stringGMatch,
		"gfind":   stringGMatch,
		"gsub":    stringGSub,
		"lower":   transform(flipCase('A', 'Z')),
		"upper":   transform(flipCase('a', 'z')),
		"reverse": transform(slices.Reverse[[]byte]),
		"len":     func(c call) int { return c.results(lua.LNumber(len(c.stringArg(1)))) },
		"sub": func(c call) int {
			return c.results(lua.LString(substring(c.stringArg(1), c.intArg(2), c.intArgOr(3, -1))))
		},
	}
}

// absolute resolves a position that counts from the end of s if it is negative.
func absolute(s string, i int) int {
	if i < 0 {
		return max(len(s)+i+1, 0)
	}
	return i
}

func substring(s string, first, last int) string {
	end := min(absolute(s, last), len(s))
	return s[min(max(absolute(s, first)-1, 0), end):end]
}

func transform(change func([]byte)) function {
	return func(c call) int {
		s := c.stringArg(1)
		c.charge(len(s))
		b := []byte(s)
		change(b)
		return c.results(lua.LString(b))
	}
}

func flipCase(first, last byte) func([]byte) {
	return func(s []byte) {
		for i, b := range s {
			if first <= b && b <= last {
				s[i] ^= 'a' - 'A'
			}
		}
	}
}

func stringByte(c call) int {
	first := c.intArgOr(2, 1)
	s := substring(c.stringArg(1), first, c.intArgOr(3, first))
	if len(s) > maxValues {
		c.fail("stack overflow (string slice too long)")
	}
	for i := range len(s) {
		c.Push(lua.LNumber(s[i]))
	}
	return len(s)
}

func stringChar(c call) int {
	c.charge(c.GetTop())
	s := make([]byte, c.GetTop())
	for i := range s {
		code := c.intArg(i + 1)
		c.checkArg(0 <= code && code <= 255, i+1, "invalid value")
		s[i] = byte(code)
	}
	return c.results(lua.LString(s))
}

func stringRep(c call) int {
	s, count := c.stringArg(1), max(c.intArg(2), 0)
	c.chargeEach(count, len(s))
	return c.results(lua.LString(strings.Repeat(s, count)))
}

// startArg returns the offset at which find and match start.
func (c call) startArg(s string) int { return min(max(absolute(s, c.intArgOr(3, 1))-1, 0), len(s)) }

func stringFind(c call) int {
	m := newMatcher(c)
	from := c.startArg(m.subject)
	if c.ToBool(4) || !strings.ContainsAny(m.pattern, "^$*+?.([%-") {
		if i := c.index(m.subject, m.pattern, from); i >= 0 {
			return c.results(lua.LNumber(i+1), lua.LNumber(i+len(m.pattern)))
		}
	} else if m.search(from) {
		return c.results(lua.LNumber(m.start+1), lua.LNumber(m.end)) + c.results(m.values()[:len(m.captures)]...)
	}
	return c.results(lua.LNil)
}

// index finds needle in s at or after from. It gives strings.Index, which cannot be interrupted, only a short prefix.
func (c call) index(s, needle string, from int) int {
	for ; ; from++ {
		c.poll()
		i := strings.Index(s[from:], needle[:min(len(needle), 16)])
		if i < 0 {
			return -1
		}
		if from += i; strings.HasPrefix(s[from:], needle) {
			return from
		}
	}
}

func stringMatch(c call) int {
	if m := newMatcher(c); m.search(c.startArg(m.subject)) {
		return c.results(m.values()...)
	}
	return c.results(lua.LNil)
}

func stringGMatch(c call) int {
	subject, pattern, from := c.stringArg(1), c.stringArg(2), 0
	c.charge(2 * closureCost)
	return c.results(newFunction("?", func(c call) int {
		m := matcher{c: c, subject: subject, pattern: pattern}
		if !m.search(from) {
			return 0
		}
		from = m.resume()
		return c.results(m.values()...)
	}))
}

func stringGSub(c call) int {
	m, with, out := newMatcher(c), c.Get(3), buffer{c: c}
	valid := lua.LVCanConvToString(with) || with.Type() == lua.LTTable || with.Type() == lua.LTFunction
	c.checkArg(valid, 3, "string/function/table expected")
	limit := c.intArgOr(4, len(m.subject)+1)
	if m.anchored {
		limit = min(limit, 1)
	}
	count, copied := 0, 0
	for from := 0; count < limit && m.search(from); from = m.resume() {
		out.write(m.subject[copied:m.start])
		m.replace(&out, with)
		count, copied = count+1, m.end
	}
	out.write(m.subject[copied:])
	return c.results(out.value(), lua.LNumber(count))
}

// replace writes the replacement of the current match.
func (m *matcher) replace(out *buffer, with lua.LValue) {
	var v lua.LValue
	switch with.Type() {
	case lua.LTFunction:
		v = m.c.invoke(with, m.values()...)
	case lua.LTTable:
		v = m.c.GetTable(with, m.value(0))
	default:
		m.expand(out, display(with))
		return
	}
	s, ok := toString(v)
	if lua.LVIsFalse(v) {
		s = m.subject[m.start:m.end]
	} else if !ok {
		m.c.fail("invalid replacement value (a %s)", v.Type())
	}
	out.write(s)
}

func (m *matcher) expand(out *buffer, template string) {
	for {
		text, rest, found := strings.Cut(template, "%")
		if out.write(text); !found {
			return
		}
		switch b := byteAt(rest, 0); {
		case b == '0':
			out.write(m.subject[m.start:m.end])
		case isDigit(b):
			out.write(display(m.value(int(b - '1'))))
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
