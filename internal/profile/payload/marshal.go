package payload

import (
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// rubyReader reads Ruby's Marshal 4.8 format (ruby/doc/marshal.rdoc). Back-references use two separate indexes, one for
// symbols and one for other values, assigned in the order in which Ruby's marshal.c creates them.
type rubyReader struct {
	*inputCursor
	symbols []string
	seen    []any
}

func decodeRubyMarshal(s *inputCursor) any {
	s.expect("\x04\x08")
	return (&rubyReader{inputCursor: s}).readValue(0)
}

// decodeRailsCache reads Marshal, bare or in a cache entry (activesupport/lib/active_support/cache/coder.rb and
// serializer_with_fallback.rb).
func decodeRailsCache(s *inputCursor) any {
	rest := func(compressed bool) any {
		if compressed {
			return s.runDecoders(s.takeRest(), decodeZlib, decodeRubyMarshal)
		}
		return decodeRubyMarshal(s)
	}
	switch {
	case strings.HasPrefix(s.rest, "\x00\x11"): // Rails 7.1 format: signature, type, expiry, version length, version
		s.take(2)
		kind := s.takeByte()
		s.take(8)
		s.take(max(0, int(int32(s.takeLittleEndian(4)))))
		return rest(kind&0x80 != 0)
	case s.peek() <= 1: // Rails 7.0 format: an array whose first element is the value
		if entry, ok := rest(s.takeByte() == 1).(*object); ok {
			return entry.get("0")
		}
		return UnreadableValue{}
	case strings.HasPrefix(s.rest, "\x04\x08o"): // 6.1: an ActiveSupport::Cache::Entry
		entry, ok := decodeRubyMarshal(s).(*object)
		if !ok {
			return UnreadableValue{}
		}
		if value := entry.get("@value"); IsContainer(value) {
			return value
		}
		return s.runDecoders(entry.get("@value"), decodeZlib, decodeRubyMarshal)
	}
	return decodeRubyMarshal(s)
}

func (r *rubyReader) readValue(depth int) any {
	if !r.enforceDecodingLimits(depth) {
		return nil
	}
	kind := r.takeByte()
	switch kind {
	case '0':
		return nil
	case 'T', 'F':
		return kind == 'T'
	case 'i':
		return strconv.Itoa(r.readLong())
	case ':':
		text := r.take(r.readLong())
		r.symbols = append(r.symbols, text)
		return text
	case ';':
		return readBackref(r, r.symbols)
	case '@':
		return readBackref(r, r.seen)
	case 'I':
		return r.readWithInstanceVars(depth)
	case 'u':
		r.skipCustomDumpedObject(depth)
		return r.registerBackref(UnreadableValue{})
	case 'C', 'e': // a subclass of Array, Hash or String, or a value extended with a module
		r.readValue(depth + 1)
		return r.readValue(depth + 1)
	}
	return r.readBackrefTarget(kind, depth)
}

// readBackrefTarget reads a value that back-references can point to. The value gets its index before its members do.
func (r *rubyReader) readBackrefTarget(kind byte, depth int) any {
	switch kind {
	case '"', 'c', 'm', 'M':
		return r.registerBackref(r.take(r.readLong()))
	case '/':
		r.take(r.readLong())
		r.take(1)
		return r.registerBackref(nil)
	case 'f':
		r.take(r.readLong())
		return r.registerBackref(nil)
	case 'l':
		return r.registerBackref(r.readBignum())
	case '[':
		o := &object{}
		r.registerBackref(o)
		for range r.readElementCount() {
			if r.failed {
				return nil
			}
			r.appendElement(o, r.readValue(depth+1))
		}
		return o
	case '{', '}':
		o := &object{}
		r.registerBackref(o)
		r.readPairs(o, depth)
		if kind == '}' {
			r.readValue(depth + 1)
		}
		return o
	case 'o', 'S':
		o := &object{}
		r.registerBackref(o)
		r.readValue(depth + 1) // the class
		r.readPairs(o, depth)
		return o
	case 'U', 'd': // an object that its class rebuilds from one dumped value
		place := len(r.seen)
		r.registerBackref(nil)
		r.readValue(depth + 1)
		value := r.readValue(depth + 1)
		if place < len(r.seen) {
			r.seen[place] = value
		}
		return value
	}
	r.markDecodingFailed()
	return nil
}

// readWithInstanceVars reads a value followed by instance variables, such as a string's encoding. An object with a
// custom dump format gets its back-reference index after those variables.
func (r *rubyReader) readWithInstanceVars(depth int) any {
	if strings.HasPrefix(r.rest, "u") {
		r.take(1)
		r.skipCustomDumpedObject(depth)
		r.readPairs(&object{}, depth)
		return r.registerBackref(UnreadableValue{})
	}
	value := r.readValue(depth + 1)
	r.readPairs(&object{}, depth)
	return value
}

func (r *rubyReader) skipCustomDumpedObject(depth int) {
	r.readValue(depth + 1) // the class
	r.take(r.readLong())
}

func (r *rubyReader) readPairs(o *object, depth int) {
	for range r.readElementCount() {
		if r.failed {
			return
		}
		name := r.readValue(depth + 1)
		r.putMember(o, name, r.readValue(depth+1))
	}
}

func (r *rubyReader) registerBackref(value any) any {
	r.seen = append(r.seen, value)
	return value
}

func readBackref[T any](r *rubyReader, table []T) any {
	n := r.readLong()
	if n < 0 || n >= len(table) {
		r.markDecodingFailed()
		return nil
	}
	return table[n]
}

func (r *rubyReader) readElementCount() int { return max(0, r.readLong()) }

// readLong reads an integer as r_long in Ruby's marshal.c does: small values fit in the first byte, and others follow
// it in up to four bytes.
func (r *rubyReader) readLong() int {
	first := int(int8(r.takeByte()))
	switch {
	case first == 0:
		return 0
	case first > 4:
		return first - 5
	case first < -4:
		return first + 5
	case first > 0:
		return int(r.takeLittleEndian(first))
	}
	return int(r.takeLittleEndian(-first)) - 1<<(8*-first)
}

func (r *rubyReader) readBignum() any {
	const longestID = 32
	sign := r.takeByte()
	digits := []byte(r.take(2 * r.readElementCount()))
	if len(digits) > longestID {
		return nil
	}
	slices.Reverse(digits)
	n := new(big.Int).SetBytes(digits)
	if sign == '-' {
		n.Neg(n)
	}
	return n.String()
}
