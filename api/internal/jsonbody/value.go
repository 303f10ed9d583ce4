package jsonbody

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"strconv"
)

// Value is one value within a body. It is valid as long as the body is, and may be read more than once.
type Value struct {
	Field      string // dotted path
	document   *parser
	start      int
	outerDepth int // nesting depth around the value
	end        int // 0 = not read yet
}

// readToEnd validates the rest of the value and finds its end.
func (v *Value) readToEnd() error {
	for d := v.document; v.end == 0; {
		if _, err := d.ReadToken(); err != nil {
			return d.syntaxError(err)
		}
		switch d.StackDepth() {
		case MaxDepth + 1:
			return d.errorf(v.Field, d.offset()-1, "nested more than %d levels deep", MaxDepth)
		case v.outerDepth:
			v.end = d.offset()
		}
	}
	return nil
}

// rawBytes returns the value's bytes in the body. The value must have been read.
func (v *Value) rawBytes() []byte { return v.document.body[v.start:v.end] }

// Errorf returns an error with v's field and position.
func (v *Value) Errorf(format string, args ...any) error {
	return v.document.errorf(v.Field, v.start, format, args...)
}

// expectKind returns an error with the given message unless the value has that kind.
func (v *Value) expectKind(kind jsontext.Kind, message string) error {
	if v.Kind() == kind {
		return nil
	}
	if err := v.readToEnd(); err != nil {
		return err
	}
	return v.Errorf("%s", message)
}

// Kind returns the value's kind, based on its first byte.
func (v *Value) Kind() jsontext.Kind {
	if v.start == len(v.document.body) {
		return jsontext.KindInvalid
	}
	return jsontext.Value(v.document.body[v.start : v.start+1]).Kind()
}

// Raw returns a copy of the value's bytes.
func (v *Value) Raw() (json.RawMessage, error) {
	if err := v.readToEnd(); err != nil {
		return nil, err
	}
	return bytes.Clone(v.rawBytes()), nil
}

// Text returns the value as a string.
func (v *Value) Text() (string, error) {
	if err := v.readToEnd(); err != nil {
		return "", err
	}
	if v.Kind() != jsontext.KindString {
		return "", v.Errorf("must be a string")
	}
	quoted := v.rawBytes()
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1]), nil
	}
	text, err := jsontext.AppendUnquote(nil, quoted)
	return string(text), err
}

// Boolean returns the value as a bool.
func (v *Value) Boolean() (bool, error) {
	err := v.readToEnd()
	if k := v.Kind(); err == nil && k != jsontext.KindTrue && k != jsontext.KindFalse {
		err = v.Errorf("must be true or false")
	}
	return v.Kind() == jsontext.KindTrue, err
}

// Int returns the value as a 32-bit integer. Fractions and exponents are rejected.
func (v *Value) Int() (int, error) {
	if err := v.readToEnd(); err != nil {
		return 0, err
	}
	if v.Kind() != jsontext.KindNumber || bytes.ContainsAny(v.rawBytes(), ".eE") {
		return 0, v.Errorf("must be a whole number")
	}
	n, err := strconv.ParseInt(string(v.rawBytes()), 10, 32)
	if err != nil {
		return 0, v.Errorf("is out of range")
	}
	return int(n), nil
}

// Strings returns an array of at most limit strings.
func (v *Value) Strings(limit int) ([]string, error) {
	if err := v.expectKind(jsontext.KindBeginArray, "must be an array of strings"); err != nil {
		return nil, err
	}
	texts := []string{}
	err := v.ForEachElement(limit, func(e *Value) error {
		e.Field = v.Field
		if err := e.expectKind(jsontext.KindString, "must be an array of strings"); err != nil {
			return err
		}
		text, err := e.Text()
		texts = append(texts, text)
		return err
	})
	return texts, err
}

// ForEachMember calls member for each member of an object, as ReadObject does.
func (v *Value) ForEachMember(member func(name string, v *Value) error) error {
	if err := v.expectKind(jsontext.KindBeginObject, "must be an object"); err != nil {
		return err
	}
	return v.withParserAtValue(func(d *parser) error { return d.readMembers(v.Field, member) })
}

// ForEachElement calls element for each element of an array. More than limit elements is an error.
func (v *Value) ForEachElement(limit int, element func(*Value) error) error {
	if err := v.expectKind(jsontext.KindBeginArray, "must be an array"); err != nil {
		return err
	}
	n := 0
	return v.withParserAtValue(func(d *parser) error {
		return d.readElements(v.Field, func(e *Value) error {
			n++
			if n > limit {
				return d.errorf(v.Field, e.start, "has at most %d elements", limit)
			}
			return element(e)
		})
	})
}

// withParserAtValue calls readContents with a parser positioned at the value. The first read uses the parser of the
// whole body, so that an error stops parsing immediately. Later reads use a new parser.
func (v *Value) withParserAtValue(readContents func(*parser) error) error {
	if v.end != 0 {
		return readContents(newParser(v.document.body, v.start, v.Field))
	}
	err := readContents(v.document)
	if err == nil {
		v.end = v.document.offset()
	}
	return err
}
