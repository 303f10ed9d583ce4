// Package jsonbody parses JSON bodies member by member. It builds on jsontext, which rejects anything outside RFC 8259,
// invalid UTF-8 and duplicate names. It reports the position of an error and reads no further than the caller needs.
//
// encoding/json keeps the last of two equal names, replaces invalid UTF-8 and matches names case-insensitively. Each of
// these enables an attack when a load balancer and the server parse a body differently.
package jsonbody

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strconv"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxDepth limits nesting.
	MaxDepth = 64
	// FieldBody is the field name for errors about the body as a whole.
	FieldBody = "body"
)

// ReadObject parses a body that consists of exactly one JSON object. It calls member for each member in order, before
// reading its value. An error from member stops parsing and is returned unchanged. All other errors are CodeInvalid;
// their field is the member's dotted path, or FieldBody.
func ReadObject(body []byte, member func(name string, v *Value) error) error {
	d := newParser(body, 0, "")
	if d.PeekKind() != jsontext.KindBeginObject {
		at, empty := d.offsetAfterSkipping(space), ""
		if at == len(body) {
			empty = "the body is empty; "
		}
		return d.errorf("", at, "%sa JSON object should be here", empty)
	}
	if err := d.readMembers("", member); err != nil {
		return err
	}
	if at := d.offsetAfterSkipping(space); at < len(body) {
		return d.errorf("", at, "more text follows the JSON object")
	}
	return nil
}

// parser is the parser state for a body or for one value in it.
type parser struct {
	jsontext.Decoder
	source bytes.Buffer // the decoder reads it without copying
	body   []byte
	start  int    // offset at which the decoder started
	path   string // of the value being read
}

func newParser(body []byte, startOffset int, path string) *parser {
	d := &parser{source: *bytes.NewBuffer(body[startOffset:]), body: body, start: startOffset, path: path}
	d.Reset(&d.source)
	return d
}

// offset returns the end of the last token.
func (d *parser) offset() int { return d.start + int(d.InputOffset()) }

const space = " \t\r\n"

// offsetAfterSkipping returns the first offset after the last token whose byte is not in cutset.
func (d *parser) offsetAfterSkipping(cutset string) int {
	return len(d.body) - len(bytes.TrimLeft(d.body[d.offset():], cutset))
}

// nextTokenOffset returns the start of the next token.
func (d *parser) nextTokenOffset() int { return d.offsetAfterSkipping(space + ":,") }

// nextValue returns the next value, unread.
func (d *parser) nextValue(field string) *Value {
	return &Value{Field: field, document: d, start: d.nextTokenOffset(), outerDepth: d.StackDepth()}
}

// readMembers reads an object, consuming whatever the member callback leaves unread.
func (d *parser) readMembers(path string, member func(name string, v *Value) error) error {
	if _, err := d.ReadToken(); err != nil {
		return d.syntaxError(err)
	}
	for d.PeekKind() != jsontext.KindEndObject {
		token, err := d.ReadToken()
		if err != nil {
			return d.syntaxError(err)
		}
		name := token.String()
		v := d.nextValue(joinFieldPath(path, name))
		if err := member(name, v); err != nil {
			return err
		}
		if err := v.readToEnd(); err != nil {
			return err
		}
	}
	_, err := d.ReadToken()
	return d.syntaxError(err)
}

// readElements is like members, for an array.
func (d *parser) readElements(path string, element func(*Value) error) error {
	if _, err := d.ReadToken(); err != nil {
		return d.syntaxError(err)
	}
	for n := 0; d.PeekKind() != jsontext.KindEndArray; n++ {
		v := d.nextValue(path + "[" + strconv.Itoa(n) + "]")
		if err := element(v); err != nil {
			return err
		}
		if err := v.readToEnd(); err != nil {
			return err
		}
	}
	_, err := d.ReadToken()
	return d.syntaxError(err)
}

// syntaxError converts a jsontext error to one with a field and position.
func (d *parser) syntaxError(err error) error {
	if err == nil {
		return nil
	}
	var found *jsontext.SyntacticError
	if !errors.As(err, &found) {
		return d.errorf(d.path, len(d.body), "the text ends too early")
	}
	field, at := d.path, d.start+int(found.ByteOffset)
	const maxPathNames = 4
	names := 0
	for name := range found.JSONPointer.Tokens() {
		names++
		if names <= maxPathNames {
			field = joinFieldPath(field, name)
		}
	}
	switch rest := d.body[min(at, len(d.body)):]; {
	case errors.Is(err, jsontext.ErrDuplicateName):
		return d.errorf(field, at, "given twice in one object")
	case errors.Is(err, io.ErrUnexpectedEOF) || len(rest) == 0:
		return d.errorf(field, at, "the text ends too early")
	case d.isMemberNameMissingAt(at):
		return d.errorf(field, d.nextTokenOffset(), "a name in double quotes should be here")
	case !startsWithValidUTF8(rest):
		return d.errorf(field, at, "not valid UTF-8")
	case rest[0] == '\\': // jsontext would quote the following text, which may be a secret
		return d.errorf(field, at, "no JSON string knows this escape, or it is half of a surrogate pair")
	}
	return d.errorf(field, at, "%v", found.Err)
}

// isMemberNameMissingAt reports whether the error at an offset is a missing name, at the start of an object or after a
// comma.
func (d *parser) isMemberNameMissingAt(errOffset int) bool {
	kind, read := d.StackIndex(d.StackDepth()) // names and values
	if kind != jsontext.KindBeginObject || read%2 != 0 {
		return false
	}
	if d.body[errOffset] == ',' {
		return true
	}
	return read == 0 && errOffset == d.nextTokenOffset()
}

// errorf returns an error with the line and column of an offset.
func (d *parser) errorf(field string, at int, format string, args ...any) error {
	if field == "" {
		field = FieldBody
	}
	before := d.body[:min(at, len(d.body))]
	line, column := bytes.Count(before, []byte("\n"))+1, len(before)-bytes.LastIndexByte(before, '\n')
	return session.Invalid(field, "line %d, column %d: "+format, append([]any{line, column}, args...)...)
}

// startsWithValidUTF8 reports whether text begins with a valid UTF-8 sequence.
func startsWithValidUTF8(text []byte) bool {
	r, size := utf8.DecodeRune(text)
	return r != utf8.RuneError || size > 1
}

// joinFieldPath appends a client-supplied name to a path, truncated to fit in an error message.
func joinFieldPath(path, name string) string {
	const limit = 64
	if len(name) > limit {
		cut := limit
		for cut > 0 && !utf8.RuneStart(name[cut]) {
			cut--
		}
		name = name[:cut] + "…"
	}
	if path == "" {
		return name
	}
	return path + "." + name
}
