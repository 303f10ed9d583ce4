package payload

import (
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// rubyReader reads Ruby's Marshal 4.8 (ruby/doc/marshal.rdoc). Symbols and other values are numbered apart, in the
// order in which Ruby's marshal.c makes them; later parts name them by these numbers.
type rubyReader struct {
	*source
	symbols []string
	seen    []any
}

func marshal(s *source) any {
	s.expect("\x04\x08")
	return (&rubyReader{source: s}).value(0)
}

// railsCache reads Marshal, bare or in a cache entry (activesupport/lib/active_support/cache/coder.rb and
// serializer_with_fallback.rb).
func railsCache(s *source) any {
	rest := func(compressed bool) any {
		if compressed {
			return s.run(s.all(), unzlib, marshal)
		}
		return marshal(s)
	}
	switch {
	case strings.HasPrefix(s.rest, "\x00\x11"): // 7.1: signature, type, expiry, length of the version, version
		s.take(2)
		kind := s.byte()
		s.take(8)
		s.take(max(0, int(int32(s.little(4)))))
		return rest(kind&0x80 != 0)
	case s.peek() <= 1: // 7.0: a list that starts with the value
		if entry, ok := rest(s.byte() == 1).(*object); ok {
			return entry.get("0")
		}
		return Unreadable{}
	case strings.HasPrefix(s.rest, "\x04\x08o"): // 6.1: an ActiveSupport::Cache::Entry
		entry, ok := marshal(s).(*object)
		if !ok {
			return Unreadable{}
		}
		if value := entry.get("@value"); IsContainer(value) {
			return value
		}
		return s.run(entry.get("@value"), unzlib, marshal)
	}
	return marshal(s)
}

func (r *rubyReader) value(depth int) any {
	if !r.node(depth) {
		return nil
	}
	kind := r.byte()
	switch kind {
	case '0':
		return nil
	case 'T', 'F':
		return kind == 'T'
	case 'i':
		return strconv.Itoa(r.long())
	case ':':
		text := r.take(r.long())
		r.symbols = append(r.symbols, text)
		return text
	case ';':
		return numbered(r, r.symbols)
	case '@':
		return numbered(r, r.seen)
	case 'I':
		return r.withVariables(depth)
	case 'u':
		r.dumped(depth)
		return r.remember(Unreadable{})
	case 'C', 'e': // a subclass of a list, map or text; a value with a module
		r.value(depth + 1)
		return r.value(depth + 1)
	}
	return r.entry(kind, depth)
}

// entry reads a value that gets its number before its parts.
func (r *rubyReader) entry(kind byte, depth int) any {
	switch kind {
	case '"', 'c', 'm', 'M':
		return r.remember(r.take(r.long()))
	case '/':
		r.take(r.long())
		r.take(1)
		return r.remember(nil)
	case 'f':
		r.take(r.long())
		return r.remember(nil)
	case 'l':
		return r.remember(r.bignum())
	case '[':
		o := &object{}
		r.remember(o)
		for range r.count() {
			if r.failed {
				return nil
			}
			r.add(o, r.value(depth+1))
		}
		return o
	case '{', '}':
		o := &object{}
		r.remember(o)
		r.pairs(o, depth)
		if kind == '}' {
			r.value(depth + 1)
		}
		return o
	case 'o', 'S':
		o := &object{}
		r.remember(o)
		r.value(depth + 1) // the class
		r.pairs(o, depth)
		return o
	case 'U', 'd': // an instance that its class makes from a value
		place := len(r.seen)
		r.remember(nil)
		r.value(depth + 1)
		value := r.value(depth + 1)
		if place < len(r.seen) {
			r.seen[place] = value
		}
		return value
	}
	r.fail()
	return nil
}

// withVariables reads a value that has variables, such as a text's encoding. What a class dumped by itself gets its
// number after its variables.
func (r *rubyReader) withVariables(depth int) any {
	if strings.HasPrefix(r.rest, "u") {
		r.take(1)
		r.dumped(depth)
		r.pairs(&object{}, depth)
		return r.remember(Unreadable{})
	}
	value := r.value(depth + 1)
	r.pairs(&object{}, depth)
	return value
}

func (r *rubyReader) dumped(depth int) {
	r.value(depth + 1) // the class
	r.take(r.long())
}

func (r *rubyReader) pairs(o *object, depth int) {
	for range r.count() {
		if r.failed {
			return
		}
		name := r.value(depth + 1)
		r.put(o, name, r.value(depth+1))
	}
}

func (r *rubyReader) remember(value any) any {
	r.seen = append(r.seen, value)
	return value
}

func numbered[T any](r *rubyReader, all []T) any {
	n := r.long()
	if n < 0 || n >= len(all) {
		r.fail()
		return nil
	}
	return all[n]
}

func (r *rubyReader) count() int { return max(0, r.long()) }

// long reads a number as marshal.c's r_long does: small ones in the first byte, others in up to four bytes behind it.
func (r *rubyReader) long() int {
	first := int(int8(r.byte()))
	switch {
	case first == 0:
		return 0
	case first > 4:
		return first - 5
	case first < -4:
		return first + 5
	case first > 0:
		return int(r.little(first))
	}
	return int(r.little(-first)) - 1<<(8*-first)
}

func (r *rubyReader) bignum() any {
	const longestID = 32
	sign := r.byte()
	digits := []byte(r.take(2 * r.count()))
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
