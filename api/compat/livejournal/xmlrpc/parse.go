// Package xmlrpc strictly parses XML-RPC calls and writes responses, as far as LiveJournal's protocol needs. It rejects
// document types, entities other than XML's five, namespaces and attributes. Input is limited in depth and number of
// values; the caller limits its size.
package xmlrpc

import (
	"bytes"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// maxDepth limits element nesting: methodCall, params, param, value and nested values.
const maxDepth = 24

// ValueKind is the type of a Value.
type ValueKind int

const (
	Scalar ValueKind = iota + 1
	Array
	Struct
)

// Value is a parsed value. Scalars of every type are held as text: booleans as "0" or "1", base64 decoded.
type Value struct {
	Kind    ValueKind
	Text    string
	Items   []Value
	Members map[string]Value
}

// MethodCall is a parsed method call.
type MethodCall struct {
	Method string
	Params []Value
}

// ParseLimits restricts a call, in addition to the caller's limit on body size.
type ParseLimits struct {
	Values int // total, including nested values
}

// Parse parses a call. Its errors are safe to return to the client: they never quote the body.
func Parse(body []byte, l ParseLimits) (MethodCall, error) {
	p := &parser{d: xml.NewDecoder(bytes.NewReader(body)), remaining: l.Values}
	p.d.CharsetReader = p.charsetReader
	c, err := p.parseCall()
	if err != nil {
		return MethodCall{}, p.errorWithPosition(err)
	}
	return c, nil
}

// charsetReader decodes the encodings that old clients declare; the decoder handles UTF-8 itself. The decoder calls it
// for every declaration, so only one is allowed: each further one could double the size of the input.
func (p *parser) charsetReader(label string, in io.Reader) (io.Reader, error) {
	if p.declared || p.depth > 0 {
		return nil, errCharset
	}
	p.declared = true
	data, err := io.ReadAll(in) // the body is already in memory
	if err != nil {
		return nil, err
	}
	switch strings.ToLower(label) {
	case "us-ascii", "ascii":
		if bytes.ContainsFunc(data, func(r rune) bool { return r >= utf8.RuneSelf }) {
			return nil, errors.New("it declares ASCII but contains other bytes")
		}
	case "iso-8859-1", "latin1":
		runes := make([]rune, len(data))
		for i, b := range data {
			runes[i] = rune(b)
		}
		data = []byte(string(runes))
	default:
		return nil, errCharset
	}
	return bytes.NewReader(data), nil
}

var (
	errCharset = errors.New("its encoding must be UTF-8, US-ASCII or ISO-8859-1")
	errDeep    = fmt.Errorf("elements are nested more than %d deep", maxDepth)
)

// parser reads one call.
type parser struct {
	d         *xml.Decoder
	depth     int
	remaining int  // values still allowed
	declared  bool // a non-UTF-8 encoding was declared
}

// errorWithPosition adds the position to an error and avoids quoting the input, which may contain a password.
func (p *parser) errorWithPosition(err error) error {
	line, column := p.d.InputPos()
	var syntax *xml.SyntaxError
	switch {
	case errors.As(err, &syntax), errors.Is(err, io.EOF):
		return fmt.Errorf("line %d, column %d: this is not well-formed XML", line, column)
	case strings.HasPrefix(err.Error(), "xml:"): // the decoder's message quotes the encoding
		return fmt.Errorf("line %d, column %d: %w", line, column, errCharset)
	}
	return fmt.Errorf("line %d, column %d: %w", line, column, err)
}

// nextStartOrEndTag returns the next start or end element. It skips comments and blank text, and rejects anything else.
func (p *parser) nextStartOrEndTag() (xml.Token, error) {
	for {
		token, err := p.d.Token()
		if err != nil {
			return nil, err
		}
		switch t := token.(type) {
		case xml.Comment:
		case xml.CharData:
			if len(bytes.TrimSpace(t)) > 0 {
				return nil, errors.New("there is text where an element is expected")
			}
		case xml.ProcInst:
			if t.Target != "xml" || p.depth > 0 {
				return nil, errors.New("processing instructions are not supported")
			}
		case xml.Directive:
			return nil, errors.New("document types and other directives are not supported")
		case xml.StartElement:
			return t, p.enterElement(t)
		case xml.EndElement:
			p.depth--
			return t, nil
		}
	}
}

func (p *parser) enterElement(e xml.StartElement) error {
	p.depth++
	if p.depth > maxDepth {
		return errDeep
	}
	if e.Name.Space != "" || len(e.Attr) > 0 {
		return errors.New("namespaces and attributes are not supported")
	}
	return nil
}

// nextStartTagName returns the name of the next start element, or "" if the enclosing element ends instead.
func (p *parser) nextStartTagName() (string, error) {
	token, err := p.nextStartOrEndTag()
	if err != nil {
		return "", err
	}
	if e, ok := token.(xml.StartElement); ok {
		return e.Name.Local, nil
	}
	return "", nil
}

// expectStartTag consumes the start of the named element.
func (p *parser) expectStartTag(name string) error {
	got, err := p.nextStartTagName()
	if err == nil && got != name {
		err = fmt.Errorf("the element %s is expected", name)
	}
	return err
}

// expectEndTag consumes the end of the current element.
func (p *parser) expectEndTag() error {
	got, err := p.nextStartTagName()
	if err == nil && got != "" {
		err = errors.New("an element is expected to end")
	}
	return err
}

// readText reads the rest of an element that contains only text.
func (p *parser) readText() (string, error) {
	var out []byte
	for {
		token, err := p.d.Token()
		if err != nil {
			return "", err
		}
		switch t := token.(type) {
		case xml.CharData:
			out = append(out, t...)
		case xml.Comment:
		case xml.EndElement:
			p.depth--
			return string(out), nil
		default:
			return "", errors.New("text is expected, and nothing else")
		}
	}
}

func (p *parser) parseCall() (c MethodCall, err error) {
	if err := p.expectStartTag("methodCall"); err != nil {
		return c, err
	}
	if err := p.expectStartTag("methodName"); err != nil {
		return c, err
	}
	if c.Method, err = p.readText(); err != nil {
		return c, err
	}
	c.Method = strings.TrimSpace(c.Method)
	switch name, err := p.nextStartTagName(); {
	case err != nil:
		return c, err
	case name == "params":
		if c.Params, err = p.parseParams(); err != nil {
			return c, err
		}
		if err := p.expectEndTag(); err != nil {
			return c, err
		}
	case name != "":
		return c, errors.New("the element params is expected")
	}
	if _, err := p.nextStartOrEndTag(); !errors.Is(err, io.EOF) {
		return c, errors.New("something follows the call")
	}
	return c, nil
}

func (p *parser) parseParams() (out []Value, err error) {
	for {
		name, err := p.nextStartTagName()
		switch {
		case err != nil:
			return nil, err
		case name == "":
			return out, nil
		case name != "param":
			return nil, errors.New("the element param is expected")
		}
		if err := p.expectStartTag("value"); err != nil {
			return nil, err
		}
		v, err := p.parseValue()
		if err != nil {
			return nil, err
		}
		out = append(out, v)
		if err := p.expectEndTag(); err != nil {
			return nil, err
		}
	}
}

// parseValue reads the rest of a value element. Without a type element, the value is a string.
func (p *parser) parseValue() (Value, error) {
	p.remaining--
	if p.remaining < 0 {
		return Value{}, errors.New("there are too many values")
	}
	var text []byte
	for {
		token, err := p.d.Token()
		if err != nil {
			return Value{}, err
		}
		switch t := token.(type) {
		case xml.Comment:
		case xml.CharData:
			text = append(text, t...)
		case xml.EndElement:
			p.depth--
			return Value{Kind: Scalar, Text: string(text)}, nil
		case xml.StartElement:
			if len(bytes.TrimSpace(text)) > 0 {
				return Value{}, errors.New("a value is either text or an element")
			}
			if err := p.enterElement(t); err != nil {
				return Value{}, err
			}
			v, err := p.parseTypedValue(t.Name.Local)
			if err != nil {
				return Value{}, err
			}
			return v, p.expectEndTag()
		default:
			return Value{}, errors.New("a value is expected")
		}
	}
}

// parseTypedValue reads the rest of a type element.
func (p *parser) parseTypedValue(typeName string) (Value, error) {
	switch typeName {
	case "struct":
		return p.parseStruct()
	case "array":
		return p.parseArray()
	}
	text, err := p.readText()
	if err == nil {
		text, err = normalizeScalar(typeName, text)
	}
	return Value{Kind: Scalar, Text: text}, err
}

// normalizeScalar validates and normalizes text of the named type.
func normalizeScalar(typeName, text string) (string, error) {
	bare := strings.TrimSpace(text)
	switch typeName {
	case "string", "dateTime.iso8601":
		return text, nil
	case "int", "i4", "i8":
		n, err := strconv.ParseInt(bare, 10, 64)
		if err != nil {
			return "", errors.New("an integer is expected")
		}
		return strconv.FormatInt(n, 10), nil
	case "double":
		if !decimalNumber.MatchString(bare) {
			return "", errors.New("a number is expected")
		}
		return bare, nil
	case "boolean":
		if bare != "0" && bare != "1" {
			return "", errors.New("a boolean is 0 or 1")
		}
		return bare, nil
	case "base64":
		raw, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
		if err != nil {
			return "", errors.New("base64 is expected")
		}
		return string(raw), nil
	}
	return "", errors.New("a value has a type that XML-RPC does not know")
}

func (p *parser) parseArray() (Value, error) {
	out := Value{Kind: Array}
	if err := p.expectStartTag("data"); err != nil {
		return out, err
	}
	for {
		name, err := p.nextStartTagName()
		switch {
		case err != nil:
			return out, err
		case name == "":
			return out, p.expectEndTag()
		case name != "value":
			return out, errors.New("the element value is expected")
		}
		v, err := p.parseValue()
		if err != nil {
			return out, err
		}
		out.Items = append(out.Items, v)
	}
}

func (p *parser) parseStruct() (Value, error) {
	out := Value{Kind: Struct, Members: map[string]Value{}}
	for {
		element, err := p.nextStartTagName()
		switch {
		case err != nil:
			return out, err
		case element == "":
			return out, nil
		case element != "member":
			return out, errors.New("the element member is expected")
		}
		if err := p.parseMember(out.Members); err != nil {
			return out, err
		}
	}
}

func (p *parser) parseMember(members map[string]Value) error {
	if err := p.expectStartTag("name"); err != nil {
		return err
	}
	name, err := p.readText()
	if err != nil {
		return err
	}
	if _, twice := members[name]; twice {
		return errors.New("a member is given twice")
	}
	if err := p.expectStartTag("value"); err != nil {
		return err
	}
	v, err := p.parseValue()
	if err != nil {
		return err
	}
	members[name] = v
	return p.expectEndTag()
}

// decimalNumber validates a double without converting it, which is slow for some values.
var decimalNumber = regexp.MustCompile(`^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?$`)
