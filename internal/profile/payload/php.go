package payload

import (
	"strconv"
	"strings"
)

// phpReader reads what PHP's serialize writes. Each value has a number, by which later parts may name it again.
type phpReader struct {
	*source
	seen []any
}

func phpValue(s *source) any { return (&phpReader{source: s}).value(0) }

// phpSession reads the format of session.serialize_handler=php: each variable's name, a "|", and its value.
func phpSession(s *source) any {
	p := &phpReader{source: s}
	variables := &object{}
	for len(p.rest) > 0 {
		name := p.until('|')
		p.put(variables, name, p.value(1))
	}
	return variables
}

func (p *phpReader) value(depth int) any {
	if !p.node(depth) {
		return nil
	}
	kind := p.byte()
	if kind == 'N' {
		p.expect(";")
		return p.remember(nil)
	}
	p.expect(":")
	switch kind {
	case 'b':
		return p.remember(p.until(';') == "1")
	case 'i':
		return p.remember(wholeNumber(p.until(';')))
	case 'd':
		p.until(';')
		return p.remember(nil)
	case 's':
		text := p.quoted()
		p.expect(";")
		return p.remember(text)
	case 'E': // a case of an enum
		p.quoted()
		p.expect(";")
		return p.remember(nil)
	case 'a':
		return p.fields(depth)
	case 'O':
		p.quoted()
		p.expect(":")
		return p.fields(depth)
	case 'C':
		return p.serializable(depth)
	case 'R': // the same variable; it has no number of its own
		return p.earlier()
	case 'r': // the same object
		return p.remember(p.earlier())
	}
	p.fail()
	return nil
}

// serializable reads an instance of a class with its own format. Most such classes serialize an array.
func (p *phpReader) serializable(depth int) any {
	p.quoted()
	p.expect(":")
	length := p.number(':')
	p.expect("{")
	place := len(p.seen)
	p.remember(Unreadable{})
	inner := phpReader{&source{Reader: p.Reader, rest: p.take(length)}, p.seen}
	p.expect("}")
	if value := inner.value(depth + 1); !inner.failed && IsContainer(value) {
		inner.seen[place] = value
	}
	p.seen = inner.seen
	return p.seen[place]
}

func (p *phpReader) remember(value any) any {
	p.seen = append(p.seen, value)
	return value
}

func (p *phpReader) earlier() any {
	n := p.number(';')
	if n < 1 || n > len(p.seen) {
		return Unreadable{} // a class with its own format may have numbered values
	}
	return p.seen[n-1]
}

func (p *phpReader) number(end byte) int {
	n, err := strconv.Atoi(p.until(end))
	if err != nil || n < 0 {
		p.fail()
	}
	return n
}

// quoted reads LENGTH:"TEXT".
func (p *phpReader) quoted() string {
	length := p.number(':')
	p.expect(`"`)
	text := p.take(length)
	p.expect(`"`)
	return text
}

func (p *phpReader) fields(depth int) any {
	fields := &object{}
	p.remember(fields)
	count := p.number(':')
	p.expect("{")
	for range count {
		if p.failed {
			return nil
		}
		var name string
		switch kind := p.take(2); kind {
		case "i:":
			name = p.until(';')
		case "s:":
			name = p.quoted()
			p.expect(";")
		default:
			p.fail()
		}
		p.put(fields, phpName(name), p.value(depth+1))
	}
	p.expect("}")
	return fields
}

// phpName returns a property's name without its class: PHP writes private ones as "\0CLASS\0NAME".
func phpName(name string) string {
	if strings.HasPrefix(name, "\x00") && len(name) <= 2*maxNameBytes {
		return name[strings.LastIndexByte(name, 0)+1:]
	}
	return name
}
