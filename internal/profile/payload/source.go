package payload

import "strings"

// A cursor holds the unread remainder of a serialized value. After the first failure it is empty and every later read
// also fails, so decoders need to check failed only in loops.
type inputCursor struct {
	*Reader
	rest   string
	failed bool
}

func (s *inputCursor) markDecodingFailed() {
	s.rest, s.failed = "", true
}

// enforceDecodingLimits charges one value to the decoding work limit and checks the nesting depth. It reports whether
// decoding may continue.
func (s *inputCursor) enforceDecodingLimits(depth int) bool {
	if !s.spendDecodingBudget(1) || depth > maxDepth {
		s.markDecodingFailed()
	}
	return !s.failed
}

func (s *inputCursor) take(n int) string {
	if n < 0 || n > len(s.rest) {
		s.markDecodingFailed()
		return ""
	}
	taken := s.rest[:n]
	s.rest = s.rest[n:]
	return taken
}

func (s *inputCursor) takeRest() string { return s.take(len(s.rest)) }

// peek returns the next byte without taking it, or 0 at the end.
func (s *inputCursor) peek() byte {
	if s.rest == "" {
		return 0
	}
	return s.rest[0]
}

func (s *inputCursor) takeByte() byte {
	if taken := s.take(1); taken != "" {
		return taken[0]
	}
	return 0
}

// takeUntil returns the text before the next delimiter, and consumes both.
func (s *inputCursor) takeUntil(delimiter byte) string {
	i := strings.IndexByte(s.rest, delimiter)
	if i < 0 {
		s.markDecodingFailed()
		return ""
	}
	taken := s.rest[:i]
	s.rest = s.rest[i+1:]
	return taken
}

func (s *inputCursor) expect(text string) {
	if s.take(len(text)) != text {
		s.markDecodingFailed()
	}
}

// takeBigEndian reads a big-endian unsigned integer of n bytes, at most 8.
func (s *inputCursor) takeBigEndian(n int) uint64 {
	var value uint64
	for _, b := range []byte(s.take(n)) {
		value = value<<8 | uint64(b)
	}
	return value
}

func (s *inputCursor) takeLittleEndian(n int) uint64 {
	var value uint64
	for i, b := range []byte(s.take(n)) {
		value |= uint64(b) << (8 * i)
	}
	return value
}

// takeString consumes and returns length bytes. length comes from untrusted input and may exceed what is left.
func (s *inputCursor) takeString(length uint64) string {
	if length > uint64(len(s.rest)) {
		s.markDecodingFailed()
		return ""
	}
	return s.take(int(length))
}
