package payload

import (
	"iter"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

const jsonSpace = " \t\r\n"

// readJSON decodes one level. It finds the ends of members itself, because jsontext stops at a depth of 10,000, which a
// user of the application can exceed.
func readJSON(s *source) any {
	s.rest = strings.Trim(s.rest, jsonSpace)
	if s.peek() != '{' && s.peek() != '[' {
		return jsonScalar(s.all())
	}
	o := &object{}
	for name, raw := range jsonMembers(s) {
		s.putLazy(o, name, raw, readJSON)
	}
	return o
}

// putLazy adds an undecoded member, or an element if name is nil.
func (r *Reader) putLazy(o *object, name any, raw string, decode decoder) {
	o.nonEmpty = true
	if name == nil && o.elements < maxIndex {
		name = strconv.Itoa(int(o.elements))
		o.elements++
	}
	if text, ok := name.(string); ok && r.filter.keeps(text) {
		r.put(o, name, lazy(func() any { return r.run(raw, decode) }))
	}
}

// jsonMembers yields the names and undecoded values of an object, or nil and the elements of an array.
func jsonMembers(s *source) iter.Seq2[any, string] {
	return func(yield func(any, string) bool) {
		end := s.byte() + 2 // in ASCII, for both kinds of brackets
		s.rest = strings.TrimLeft(s.rest, jsonSpace)
		for first := true; !s.failed && s.peek() != end; first = false {
			if !first {
				s.expect(",")
			}
			var name any
			if end == '}' {
				name = jsonScalar(skipJSON(s))
				s.expect(":")
			}
			if !yield(name, skipJSON(s)) {
				return
			}
		}
		s.take(1)
	}
}

// skipJSON takes one value of a container without validating it.
func skipJSON(s *source) string {
	depth, quoted := 0, false
	for i := 0; i < len(s.rest); i++ {
		switch c := s.rest[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
		case depth == 0 && (c == ',' || c == ':' || c == '}' || c == ']'):
			return strings.Trim(s.take(i), jsonSpace)
		case c == '}' || c == ']':
			depth--
		}
	}
	s.fail()
	return ""
}

func jsonScalar(raw string) any {
	switch {
	case len(raw) >= 2 && raw[0] == '"' && raw[len(raw)-1] == '"':
		if !strings.Contains(raw, `\`) {
			return raw[1 : len(raw)-1]
		}
		text, _ := jsontext.AppendUnquote(nil, raw) // replaces the lone surrogates that JavaScript allows
		return string(text)
	case raw == "true", raw == "false":
		return raw == "true"
	case raw == "null":
		return nil
	case raw != "" && strings.Trim(raw, "+-.0123456789eE") == "":
		return wholeNumber(raw)
	}
	return Unreadable{}
}

// wholeNumber returns the digits of a number, and nil for a fraction, which is never an id.
func wholeNumber(text string) any {
	if strings.Trim(text, "-0123456789") != "" {
		return nil
	}
	return text
}

// devalueTable is the format of the npm package devalue: an array of values, in which containers hold the indexes of
// their members. The first value is the root.
type devalueTable []string

func devalue(s *source) any {
	if !strings.HasPrefix(s.rest, "[") {
		return Unreadable{}
	}
	var table devalueTable
	for _, raw := range jsonMembers(s) {
		table = append(table, raw)
	}
	return s.run("0", table.lookup, table.value)
}

func (t devalueTable) lookup(s *source) any {
	switch i, err := strconv.Atoi(s.all()); {
	case err != nil || i >= len(t):
		return Unreadable{}
	case i < 0: // undefined, NaN and the like
		return "null"
	default:
		return t[i]
	}
}

func (t devalueTable) value(s *source) any {
	if s.peek() != '{' && s.peek() != '[' {
		return jsonScalar(s.all())
	}
	follow := func(s *source) any { return s.run(s.all(), t.lookup, t.value) }
	o, isMap, i := &object{}, strings.HasPrefix(s.rest, `["Map"`), 0
	var key any
	for name, raw := range jsonMembers(s) {
		switch {
		case !isMap:
			s.putLazy(o, name, raw, follow)
		case i%2 == 1:
			key = s.run(raw, t.lookup, readJSON)
		case i > 0:
			s.putLazy(o, key, raw, follow)
		}
		i++
	}
	return o
}
