package payload

import "strings"

// A source is the unread rest of a value. After the first failure it is empty, and every later read fails, too. So a
// reader has to look at failed only where it loops.
type source struct {
	*Reader
	rest   string
	failed bool
}

func (s *source) fail() {
	s.rest, s.failed = "", true
}

// node counts one more value. It reports whether the reader may go on.
func (s *source) node(depth int) bool {
	if !s.spend(1) || depth > maxDepth {
		s.fail()
	}
	return !s.failed
}

func (s *source) take(n int) string {
	if n < 0 || n > len(s.rest) {
		s.fail()
		return ""
	}
	taken := s.rest[:n]
	s.rest = s.rest[n:]
	return taken
}

func (s *source) all() string { return s.take(len(s.rest)) }

// peek returns the next byte without taking it, or 0 at the end.
func (s *source) peek() byte {
	if s.rest == "" {
		return 0
	}
	return s.rest[0]
}

func (s *source) byte() byte {
	if taken := s.take(1); taken != "" {
		return taken[0]
	}
	return 0
}

// until takes the text before the next end, and end itself.
func (s *source) until(end byte) string {
	i := strings.IndexByte(s.rest, end)
	if i < 0 {
		s.fail()
		return ""
	}
	taken := s.rest[:i]
	s.rest = s.rest[i+1:]
	return taken
}

func (s *source) expect(text string) {
	if s.take(len(text)) != text {
		s.fail()
	}
}

// big and little read an unsigned number of n bytes, at most 8.
func (s *source) big(n int) uint64 {
	var value uint64
	for _, b := range []byte(s.take(n)) {
		value = value<<8 | uint64(b)
	}
	return value
}

func (s *source) little(n int) uint64 {
	var value uint64
	for i, b := range []byte(s.take(n)) {
		value |= uint64(b) << (8 * i)
	}
	return value
}

// text is take for a length from the input.
func (s *source) text(length uint64) string {
	if length > uint64(len(s.rest)) {
		s.fail()
		return ""
	}
	return s.take(int(length))
}
