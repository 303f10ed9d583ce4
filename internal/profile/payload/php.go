package payload

import (
	"strconv"
	"strings"
)

// phpReader reads the output of PHP's serialize. Values are numbered in order, so that later back-references can point
// to them.
type phpReader struct {
	*inputCursor
	seen []any
}

func decodePHPValue(s *inputCursor) any { return (&phpReader{inputCursor: s}).readValue(0) }

// decodePHPSession reads the format of session.serialize_handler=php: each variable's name, a "|", and its value.
func decodePHPSession(s *inputCursor) any {
	p := &phpReader{inputCursor: s}
	variables := &object{}
	for len(p.rest) > 0 {
		name := p.takeUntil('|')
		p.putMember(variables, name, p.readValue(1))
	}
	return variables
}

func (p *phpReader) readValue(depth int) any {
	if !p.enforceDecodingLimits(depth) {
		return nil
	}
	kind := p.takeByte()
	if kind == 'N' {
		p.expect(";")
		return p.registerBackref(nil)
	}
	p.expect(":")
	switch kind {
	case 'b':
		return p.registerBackref(p.takeUntil(';') == "1")
	case 'i':
		return p.registerBackref(integerOrNil(p.takeUntil(';')))
	case 'd':
		p.takeUntil(';')
		return p.registerBackref(nil)
	case 's':
		text := p.readQuotedString()
		p.expect(";")
		return p.registerBackref(text)
	case 'E': // a case of an enum
		p.readQuotedString()
		p.expect(";")
		return p.registerBackref(nil)
	case 'a':
		return p.readFields(depth)
	case 'O':
		p.readQuotedString()
		p.expect(":")
		return p.readFields(depth)
	case 'C':
		return p.readCustomObject(depth)
	case 'R': // a variable reference; unlike 'r', it gets no back-reference index itself
		return p.readBackref()
	case 'r': // the same object
		return p.registerBackref(p.readBackref())
	}
	p.markDecodingFailed()
	return nil
}

// readCustomObject reads an instance of a class with its own format. Most such classes serialize an array.
func (p *phpReader) readCustomObject(depth int) any {
	p.readQuotedString()
	p.expect(":")
	length := p.readInt(':')
	p.expect("{")
	place := len(p.seen)
	p.registerBackref(UnreadableValue{})
	inner := phpReader{&inputCursor{Reader: p.Reader, rest: p.take(length)}, p.seen}
	p.expect("}")
	if value := inner.readValue(depth + 1); !inner.failed && IsContainer(value) {
		inner.seen[place] = value
	}
	p.seen = inner.seen
	return p.seen[place]
}

func (p *phpReader) registerBackref(value any) any {
	p.seen = append(p.seen, value)
	return value
}

func (p *phpReader) readBackref() any {
	n := p.readInt(';')
	if n < 1 || n > len(p.seen) {
		return UnreadableValue{} // the target may be inside an object with custom serialization
	}
	return p.seen[n-1]
}

func (p *phpReader) readInt(delimiter byte) int {
	n, err := strconv.Atoi(p.takeUntil(delimiter))
	if err != nil || n < 0 {
		p.markDecodingFailed()
	}
	return n
}

// readQuotedString reads LENGTH:"TEXT".
func (p *phpReader) readQuotedString() string {
	length := p.readInt(':')
	p.expect(`"`)
	text := p.take(length)
	p.expect(`"`)
	return text
}

func (p *phpReader) readFields(depth int) any {
	fields := &object{}
	p.registerBackref(fields)
	count := p.readInt(':')
	p.expect("{")
	for range count {
		if p.failed {
			return nil
		}
		var name string
		switch kind := p.take(2); kind {
		case "i:":
			name = p.takeUntil(';')
		case "s:":
			name = p.readQuotedString()
			p.expect(";")
		default:
			p.markDecodingFailed()
		}
		p.putMember(fields, phpPropertyName(name), p.readValue(depth+1))
	}
	p.expect("}")
	return fields
}

// phpPropertyName returns a property's name without its class: PHP writes private ones as "\0CLASS\0NAME".
func phpPropertyName(name string) string {
	if strings.HasPrefix(name, "\x00") && len(name) <= 2*maxNameBytes {
		return name[strings.LastIndexByte(name, 0)+1:]
	}
	return name
}
