package jsonbody

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"time"

	"github.com/go-json-experiment/json/jsontext"
)

// Value is one value within a body. It is valid as long as the body is. It may be read more than once.
type Value struct {
	Field    string // dotted path
	document *document
	from     int
	outside  int // the depth around it
	to       int // 0 = not read yet
}

// read checks the value, or what is left of it, and finds its end.
func (v *Value) read() error {
	for d := v.document; v.to == 0; {
		if _, err := d.ReadToken(); err != nil {
			return d.wrong(err)
		}
		switch d.StackDepth() {
		case MaxDepth + 1:
			return d.errorf(v.Field, d.at()-1, "nested more than %d levels deep", MaxDepth)
		case v.outside:
			v.to = d.at()
		}
	}
	return nil
}

// text is the value as it stands in the body, once it was read.
func (v *Value) text() []byte { return v.document.body[v.from:v.to] }

// Errorf makes an error about v at v's place.
func (v *Value) Errorf(format string, args ...any) error {
	return v.document.errorf(v.Field, v.from, format, args...)
}

// of checks that the value is of a kind, or else gives the error in words.
func (v *Value) of(kind jsontext.Kind, otherwise string) error {
	if v.Kind() == kind {
		return nil
	}
	if err := v.read(); err != nil {
		return err
	}
	return v.Errorf("%s", otherwise)
}

// Kind tells what the value begins like.
func (v *Value) Kind() jsontext.Kind {
	if v.from == len(v.document.body) {
		return jsontext.KindInvalid
	}
	return jsontext.Value(v.document.body[v.from : v.from+1]).Kind()
}

// Raw returns a copy of the value's bytes.
func (v *Value) Raw() (json.RawMessage, error) {
	if err := v.read(); err != nil {
		return nil, err
	}
	return bytes.Clone(v.text()), nil
}

// Text returns a string.
func (v *Value) Text() (string, error) {
	if err := v.read(); err != nil {
		return "", err
	}
	if v.Kind() != jsontext.KindString {
		return "", v.Errorf("must be a string")
	}
	quoted := v.text()
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1]), nil
	}
	text, err := jsontext.AppendUnquote(nil, quoted)
	return string(text), err
}

// Boolean returns true or false.
func (v *Value) Boolean() (bool, error) {
	err := v.read()
	if k := v.Kind(); err == nil && k != jsontext.KindTrue && k != jsontext.KindFalse {
		err = v.Errorf("must be true or false")
	}
	return v.Kind() == jsontext.KindTrue, err
}

// Whole returns a whole number, written without fraction and exponent.
func (v *Value) Whole() (int, error) {
	n, err := v.integer(32)
	return int(n), err
}

// Int64 returns an integer of at most 64 bits.
func (v *Value) Int64() (int64, error) { return v.integer(64) }

func (v *Value) integer(bits int) (int64, error) {
	if err := v.read(); err != nil {
		return 0, err
	}
	if v.Kind() != jsontext.KindNumber || bytes.ContainsAny(v.text(), ".eE") {
		return 0, v.Errorf("must be a whole number")
	}
	n, err := strconv.ParseInt(string(v.text()), 10, bits)
	if err != nil {
		return 0, v.Errorf("is out of range")
	}
	return n, nil
}

// Seconds returns a number of seconds as a duration of whole milliseconds.
func (v *Value) Seconds() (time.Duration, error) {
	if err := v.read(); err != nil {
		return 0, err
	}
	number, err := strconv.ParseFloat(string(v.text()), 64)
	const most = math.MaxInt64 / float64(time.Second) / 2
	switch {
	case v.Kind() != jsontext.KindNumber:
		return 0, v.Errorf("must be a number of seconds")
	case err != nil || math.Abs(number) > most:
		return 0, v.Errorf("is out of range")
	}
	ms := math.Round(number * 1000)
	if math.Abs(ms-number*1000) > 1e-6*math.Max(1, math.Abs(ms)) {
		return 0, v.Errorf("must be a whole number of milliseconds")
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// Texts returns an array of at most most strings.
func (v *Value) Texts(most int) ([]string, error) {
	if err := v.of(jsontext.KindBeginArray, "must be an array of strings"); err != nil {
		return nil, err
	}
	texts := []string{}
	err := v.Elements(most, func(e *Value) error {
		e.Field = v.Field
		if err := e.of(jsontext.KindString, "must be an array of strings"); err != nil {
			return err
		}
		text, err := e.Text()
		texts = append(texts, text)
		return err
	})
	return texts, err
}

// Object calls member for each member of an object, as ReadObject does.
func (v *Value) Object(member func(name string, v *Value) error) error {
	if err := v.of(jsontext.KindBeginObject, "must be an object"); err != nil {
		return err
	}
	return v.stream(func(d *document) error { return d.members(v.Field, member) })
}

// Elements calls element for each element of an array that has at most most of them.
func (v *Value) Elements(most int, element func(*Value) error) error {
	if err := v.of(jsontext.KindBeginArray, "must be an array"); err != nil {
		return err
	}
	n := 0
	return v.stream(func(d *document) error {
		return d.elements(v.Field, func(e *Value) error {
			if n++; n > most {
				return d.errorf(v.Field, e.from, "has at most %d elements", most)
			}
			return element(e)
		})
	})
}

// stream reads the value in parts: the first time from the body itself, so that an error of a part ends the reading
// there.
func (v *Value) stream(parts func(*document) error) error {
	if v.to != 0 {
		return parts(open(v.document.body, v.from, v.Field))
	}
	err := parts(v.document)
	if err == nil {
		v.to = v.document.at()
	}
	return err
}
