package payload

import (
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

func readJSON(s *source) any {
	in := jsontext.NewDecoder(strings.NewReader(s.rest),
		jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	return jsonValue(s, in, 0)
}

func jsonValue(s *source, in *jsontext.Decoder, depth int) any {
	token, err := in.ReadToken()
	if err != nil {
		s.fail()
	}
	if !s.node(depth) {
		return nil
	}
	switch token.Kind() {
	case '"':
		return token.String()
	case '0':
		return wholeNumber(token.String())
	case 't', 'f':
		return token.Bool()
	case '{', '[':
		return jsonObject(s, in, token.Kind() == '[', depth)
	}
	return nil
}

func jsonObject(s *source, in *jsontext.Decoder, list bool, depth int) any {
	o := object{}
	for !s.failed {
		if next := in.PeekKind(); next == '}' || next == ']' {
			_, _ = in.ReadToken()
			break
		}
		if list {
			o.add(jsonValue(s, in, depth+1))
			continue
		}
		name, err := in.ReadToken()
		if err != nil {
			s.fail()
			break
		}
		text := name.String() // the token is void after the next read
		o[text] = jsonValue(s, in, depth+1)
	}
	return o
}

// wholeNumber returns the digits of a number, and nil for a fraction, which is never an id.
func wholeNumber(text string) any {
	if strings.Trim(text, "-0123456789") != "" {
		return nil
	}
	return text
}
