package payload

import "strings"

// A cursor holds the unread remainder of a serialized value. After the first failure it is empty and every later read
// also fails, so decoders need to check failed only in loops.
type inputCursor struct {
	*Reader
	rest   string
	failed bool
}

func (c *inputCursor) markDecodingFailed() {
	c.rest, c.failed = "", true
}

// charge reports whether decoding may continue.
func (c *inputCursor) charge(bytes int) bool {
	if !c.budget.charge(bytes) {
		c.markDecodingFailed()
	}
	return !c.failed
}

// enforceDecodingLimits charges one value to the work limit and the budget, and checks the nesting depth. It reports
// whether decoding may continue.
func (c *inputCursor) enforceDecodingLimits(depth int) bool {
	c.budget.charge(valueBytes + levelBytes*max(0, depth-c.deepest))
	c.deepest = max(c.deepest, depth)
	if !c.spendDecodingBudget(1) || depth > maxDepth {
		c.markDecodingFailed()
	}
	return !c.failed
}

func (c *inputCursor) take(n int) string {
	if n < 0 || n > len(c.rest) {
		c.markDecodingFailed()
		return ""
	}
	taken := c.rest[:n]
	c.rest = c.rest[n:]
	return taken
}

func (c *inputCursor) takeRest() string { return c.take(len(c.rest)) }

// peek returns the next byte without taking it, or 0 at the end.
func (c *inputCursor) peek() byte {
	if c.rest == "" {
		return 0
	}
	return c.rest[0]
}

func (c *inputCursor) takeByte() byte {
	if taken := c.take(1); taken != "" {
		return taken[0]
	}
	return 0
}

// takeUntil returns the text before the next delimiter, and consumes both.
func (c *inputCursor) takeUntil(delimiter byte) string {
	i := strings.IndexByte(c.rest, delimiter)
	if i < 0 {
		c.markDecodingFailed()
		return ""
	}
	taken := c.rest[:i]
	c.rest = c.rest[i+1:]
	return taken
}

func (c *inputCursor) expect(text string) {
	if c.take(len(text)) != text {
		c.markDecodingFailed()
	}
}

// takeBigEndian reads a big-endian unsigned integer of n bytes, at most 8.
func (c *inputCursor) takeBigEndian(n int) uint64 {
	var value uint64
	for _, b := range []byte(c.take(n)) {
		value = value<<8 | uint64(b)
	}
	return value
}

func (c *inputCursor) takeLittleEndian(n int) uint64 {
	var value uint64
	for i, b := range []byte(c.take(n)) {
		value |= uint64(b) << (8 * i)
	}
	return value
}

// takeString consumes and returns length bytes. length comes from untrusted input and may exceed what is left.
func (c *inputCursor) takeString(length uint64) string {
	if length > uint64(len(c.rest)) {
		c.markDecodingFailed()
		return ""
	}
	return c.take(int(length))
}
