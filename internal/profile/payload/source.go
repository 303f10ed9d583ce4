package payload

import "strings"

// A source is the unread rest of a value. After the first failure it is empty, and every later read fails, too. So a
// reader has to look at failed only where it loops.
type cursor struct {
	*Reader
	rest   string
	failed bool
}

func (s *cursor) markFailed() {
	s.rest, s.failed = "", true
}

// countValue counts one more value. It reports whether the reader may go on.
func (s *cursor) countValue(depth int) bool {
	if !s.chargeWork(1) || depth > maxDepth {
		s.markFailed()
	}
	return !s.failed
}

func (s *cursor) take(n int) string {
	if n < 0 || n > len(s.rest) {
		s.markFailed()
		return ""
	}
	taken := s.rest[:n]
	s.rest = s.rest[n:]
	return taken
}

func (s *cursor) takeRest() string { return s.take(len(s.rest)) }

// peek returns the next byte without taking it, or 0 at the end.
func (s *cursor) peek() byte {
	if s.rest == "" {
		return 0
	}
	return s.rest[0]
}

func (s *cursor) takeByte() byte {
	if taken := s.take(1); taken != "" {
		return taken[0]
	}
	return 0
}

// takeUntil takes the text before the next end, and end itself.
func (s *cursor) takeUntil(delimiter byte) string {
	i := strings.IndexByte(s.rest, delimiter)
	if i < 0 {
		s.markFailed()
		return ""
	}
	taken := s.rest[:i]
	s.rest = s.rest[i+1:]
	return taken
}

func (s *cursor) expect(text string) {
	if s.take(len(text)) != text {
		s.markFailed()
	}
}

// takeBigEndian and little read an unsigned number of n bytes, at most 8.
func (s *cursor) takeBigEndian(n int) uint64 {
	var value uint64
	for _, b := range []byte(s.take(n)) {
		value = value<<8 | uint64(b)
	}
	return value
}

func (s *cursor) takeLittleEndian(n int) uint64 {
	var value uint64
	for i, b := range []byte(s.take(n)) {
		value |= uint64(b) << (8 * i)
	}
	return value
}

// takeString is take for a length from the input.
func (s *cursor) takeString(length uint64) string {
	if length > uint64(len(s.rest)) {
		s.markFailed()
		return ""
	}
	return s.take(int(length))
}
