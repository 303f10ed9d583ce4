package payload

import (
	"encoding/json/jsontext"
	"iter"
	"strconv"
	"strings"
	"unicode/utf8"
)

const jsonSpace = " \t\r\n"

// decodeJSON decodes the top level of a JSON value and leaves nested values undecoded. It finds the end of each member
// itself, because jsontext stops at a nesting depth of 10,000, which user-supplied data can exceed.
func decodeJSON(s *inputCursor) any {
	s.rest = strings.Trim(s.rest, jsonSpace)
	if s.peek() != '{' && s.peek() != '[' {
		return parseJSONScalar(s, s.takeRest())
	}
	o := &object{}
	for name, raw := range jsonMembers(s) {
		s.addUndecodedMember(o, name, raw, decodeJSON)
	}
	return o
}

// addUndecodedMember adds an undecoded member, or an element if name is nil.
func (r *Reader) addUndecodedMember(o *object, name any, raw string, decode decoder) {
	o.nonEmpty = true
	if name == nil && o.elements < maxIndex {
		name = strconv.Itoa(int(o.elements))
		o.elements++
	}
	if text, ok := name.(string); ok && r.keeps(text) {
		r.addMember(o, text, lazyValue(func() any { return r.runDecoders(raw, decode) }))
	}
}

// jsonMembers yields the names and undecoded values of an object, or nil and the elements of an array.
func jsonMembers(s *inputCursor) iter.Seq2[any, string] {
	return func(yield func(any, string) bool) {
		end := s.takeByte() + 2 // in ASCII, for both kinds of brackets
		s.rest = strings.TrimLeft(s.rest, jsonSpace)
		for first := true; s.peek() != end && s.charge(visitBytes); first = false {
			if !first {
				s.expect(",")
			}
			var name any
			if end == '}' {
				s.charge(2 * visitBytes) // for unquoting and filtering
				name = parseJSONScalar(s, takeRawJSON(s))
				s.expect(":")
			}
			if !yield(name, takeRawJSON(s)) {
				return
			}
		}
		s.take(1)
	}
}

// takeRawJSON consumes and returns one JSON value inside an object or array, without validating it.
func takeRawJSON(s *inputCursor) string {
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
	s.markDecodingFailed()
	return ""
}

func parseJSONScalar(s *inputCursor, raw string) any {
	switch {
	case len(raw) >= 2 && raw[0] == '"' && raw[len(raw)-1] == '"':
		if !strings.Contains(raw, `\`) {
			return raw[1 : len(raw)-1]
		}
		return unquoteJSON(s, raw)
	case raw == "true", raw == "false":
		return raw == "true"
	case raw == "null":
		return nil
	case raw != "" && strings.Trim(raw, "+-.0123456789eE") == "":
		return integerOrNil(raw)
	}
	return UnreadableValue{}
}

// unquoteJSON replaces invalid UTF-8, and the lone surrogates that JavaScript allows.
func unquoteJSON(s *inputCursor, raw string) any {
	size := len(raw)
	if !utf8.ValidString(raw) {
		size *= utf8.RuneLen(utf8.RuneError)
	}
	surrogates := strings.Count(raw, `\ud`) + strings.Count(raw, `\uD`) // each lone one allocates an error
	if !s.charge(2*size + surrogates*valueBytes) {
		return UnreadableValue{}
	}
	text, _ := jsontext.AppendUnquote(make([]byte, 0, size), raw)
	return string(text)
}

// integerOrNil returns the digits of a number, and nil for a fraction, which is never an id.
func integerOrNil(text string) any {
	if strings.Trim(text, "-0123456789") != "" {
		return nil
	}
	return text
}

// devalueFlatArray is the format of the npm package devalue: an array of values, in which containers hold the indexes
// of their members. The first value is the root.
type devalueFlatArray []string

func decodeDevalueJSON(s *inputCursor) any {
	if !strings.HasPrefix(s.rest, "[") {
		return UnreadableValue{}
	}
	var table devalueFlatArray
	for _, raw := range jsonMembers(s) {
		if s.enforceDecodingLimits(0) {
			table = append(table, raw)
		}
	}
	return s.runDecoders("0", table.decodeIndexReference, table.decodeValue)
}

func (a devalueFlatArray) decodeIndexReference(s *inputCursor) any {
	switch i, err := strconv.Atoi(s.takeRest()); {
	case err != nil || i >= len(a):
		return UnreadableValue{}
	case i < 0: // undefined, NaN and the like
		return "null"
	default:
		return a[i]
	}
}

func (a devalueFlatArray) decodeValue(s *inputCursor) any {
	if s.peek() != '{' && s.peek() != '[' {
		return parseJSONScalar(s, s.takeRest())
	}
	follow := func(s *inputCursor) any { return s.runDecoders(s.takeRest(), a.decodeIndexReference, a.decodeValue) }
	o := &object{}
	isMap := strings.HasPrefix(s.rest, `["Map"`)
	i := 0
	var key any
	for name, raw := range jsonMembers(s) {
		switch {
		case !isMap:
			s.addUndecodedMember(o, name, raw, follow)
		case i%2 == 1:
			key = s.runDecoders(raw, a.decodeIndexReference, decodeJSON)
		case i > 0:
			s.addUndecodedMember(o, key, raw, follow)
		}
		i++
	}
	return o
}
