package payload

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"io"
	"strconv"
	"strings"
)

const (
	maxNodes    = 20_000    // values within a value
	maxDepth    = 64        // of lists and maps
	maxUnpacked = 256 << 10 // bytes out of zlib and base64
	maxWrapped  = 8         // texts that hold a value that holds a text …
)

// An object is a map, a list or an instance of a class. A list has the names "0", "1" and so on. Its values are
// objects, strings (texts and whole numbers), bools, or nil for everything that is no id. An object can contain
// itself.
type object map[string]any

func (o object) add(value any) { o[strconv.Itoa(len(o))] = value }

// put sets a field whose name may be of any type; names that are no text or number are left out.
func (o object) put(name, value any) {
	if name, ok := name.(string); ok {
		o[name] = value
	}
}

// limits is what may still be read of one stored value, over all its parts and the values within texts.
type limits struct {
	nodes, unpacked, wrapped int
}

func newLimits() *limits {
	return &limits{nodes: maxNodes, unpacked: maxUnpacked, wrapped: maxWrapped}
}

// decode reads text in the encoding that its first bytes show. It returns nil for what it cannot read.
func (l *limits) decode(text string) any {
	if l.wrapped == 0 || text == "" {
		return nil
	}
	l.wrapped--
	s := &source{rest: text, limits: l}
	var value any
	switch {
	case len(text) > 2 && text[0] == 0x80 && text[1] >= 2 && text[1] <= 5:
		value = pickle(s)
	case strings.HasPrefix(text, "\x04\x08"):
		value = marshal(s)
	case strings.HasPrefix(text, "\x00\x11"):
		return railsEntry(s)
	case strings.HasPrefix(text, "\x00\x00\x00\x02"), strings.HasPrefix(text, "\x00\x00\x00\x01"):
		value = igbinary(s)
	case strings.HasPrefix(text, "\xac\xed\x00\x05"):
		value = java(s)
	case strings.IndexByte(`{["`, text[0]) >= 0:
		value = readJSON(s)
	case text[0]&0xf0 == 0x80, text[0] == 0xde, text[0] == 0xdf:
		value = msgpack(s)
	case isZlib(text):
		return l.decode(l.inflate(text))
	case isPHP(text):
		value = phpValue(s)
	case strings.IndexByte(text, '|') >= 0:
		value = phpSession(s)
	default:
		return l.decode(l.unwrap(text))
	}
	if s.failed {
		return nil
	}
	return value
}

// isZlib knows the header of the four levels; see RFC 1950, section 2.2.
func isZlib(text string) bool {
	return len(text) > 2 && text[0] == 'x' && strings.IndexByte("\x01\x5e\x9c\xda", text[1]) >= 0
}

func (l *limits) inflate(text string) string {
	r, err := zlib.NewReader(strings.NewReader(text))
	if err != nil {
		return ""
	}
	var out bytes.Buffer
	n, err := io.Copy(&out, io.LimitReader(r, int64(l.unpacked)))
	l.unpacked -= int(n)
	if err != nil || l.unpacked <= 0 {
		return ""
	}
	return out.String()
}

// unwrap returns what a text in base64 holds. Django signs its texts: "base64:time:signature", with a leading dot where
// the value is compressed (django.core.signing.dumps). fasthttp/session writes base64 of msgpack.
func (l *limits) unwrap(text string) string {
	body, rest, signed := strings.Cut(text, ":")
	encoding := base64.StdEncoding
	packed := false
	if signed {
		if strings.Count(rest, ":") != 1 {
			return ""
		}
		encoding = base64.RawURLEncoding
		body, packed = strings.CutPrefix(body, ".")
	}
	if encoding.DecodedLen(len(body)) > l.unpacked {
		return ""
	}
	plain, err := encoding.DecodeString(body)
	if err != nil {
		return ""
	}
	l.unpacked -= len(plain)
	if packed {
		return l.inflate(string(plain))
	}
	return string(plain)
}

// A source is the unread rest of a value. After the first failure it is empty, and every later read fails, too. So a
// reader has to look at failed only where it loops.
type source struct {
	rest   string
	failed bool
	limits *limits
}

func (s *source) fail() {
	s.rest, s.failed = "", true
}

// node counts one more value. It reports whether the reader may go on.
func (s *source) node(depth int) bool {
	s.limits.nodes--
	if s.limits.nodes < 0 || depth > maxDepth {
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

// text reads a text whose length stands before it in n bytes.
func (s *source) text(length uint64) string {
	if length > uint64(len(s.rest)) {
		s.fail()
		return ""
	}
	return s.take(int(length))
}
