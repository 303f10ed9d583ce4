package script

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	lua "github.com/yuin/gopher-lua"
)

// jsonDecoder is a recursive descent parser with one token of lookahead.
type jsonDecoder struct {
	c           luaCall
	input, rest string

	token  string     // as cjson names it in errors, or a description of invalid input
	offset int        // of the token
	scalar lua.LValue // the token's value, or nil
}

func jsonDecode(c luaCall) int {
	c.checkArg(c.GetTop() == 1, 1, "expected 1 argument")
	d := jsonDecoder{c: c, input: c.stringArg(1), rest: c.stringArg(1)}
	d.advance()
	v := d.decode(1)
	d.expect(d.token == "T_END", "the end")
	return c.pushResults(v)
}

func (d *jsonDecoder) expect(ok bool, want string) {
	if !ok {
		d.c.throwf("Expected %s but found %s at character %d", want, d.token, d.offset+1)
	}
}

func (d *jsonDecoder) accept(token string) bool {
	if d.token != token {
		return false
	}
	d.advance()
	return true
}

func (d *jsonDecoder) decode(depth int) lua.LValue {
	if v := d.scalar; v != nil {
		d.advance()
		return v
	}
	isArray := d.token == "T_ARR_BEGIN"
	d.expect(isArray || d.token == "T_OBJ_BEGIN", "value")
	if depth > min(d.c.json.decodeDepth, maxNesting) {
		d.c.throwf("Found too many nested data structures (%d) at character %d", depth, d.offset+1)
	}
	d.advance()
	t := d.c.newTable()
	for i := 1; isArray && !d.accept("T_ARR_END"); i++ {
		d.expect(i == 1 || d.accept("T_COMMA"), "comma or array end")
		d.c.rawSet(t, lua.LNumber(i), d.decode(depth+1))
	}
	for i := 1; !isArray && !d.accept("T_OBJ_END"); i++ {
		d.expect(i == 1 || d.accept("T_COMMA"), "comma or object end")
		key := d.scalar
		d.expect(d.accept("T_STRING"), "object key string")
		d.expect(d.accept("T_COLON"), "colon")
		d.c.rawSet(t, key, d.decode(depth+1))
	}
	return t
}

func (d *jsonDecoder) skip(prefix string) (found bool) {
	d.rest, found = strings.CutPrefix(d.rest, prefix)
	return found
}

func (d *jsonDecoder) advance() {
	d.rest = strings.TrimLeft(d.rest, " \t\r\n")
	d.offset, d.scalar = len(d.input)-len(d.rest), nil
	switch i := strings.IndexByte("{}[]:,", byteAt(d.rest, 0)); {
	case i >= 0:
		d.token = [...]string{"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END", "T_COLON", "T_COMMA"}[i]
		d.rest = d.rest[1:]
	case d.rest == "":
		d.token = "T_END"
	case d.skip(`"`):
		d.token = d.scanString()
	case d.skip("true"):
		d.token, d.scalar = "T_BOOLEAN", lua.LTrue
	case d.skip("false"):
		d.token, d.scalar = "T_BOOLEAN", lua.LFalse
	case d.skip("null"):
		d.token, d.scalar = "T_NULL", d.c.env.null
	default:
		d.token = d.scanNumber()
	}
}

// scanNumber also accepts hexadecimal numbers, Infinity and NaN, as cjson does.
func (d *jsonDecoder) scanNumber() string {
	rest := strings.TrimLeft(d.rest, "0123456789+-.abcdefABCDEFxXintyINTY")
	n, ok := parseNumber(d.rest[:len(d.rest)-len(rest)])
	if !ok || d.rest[0] == '.' {
		return "invalid token"
	}
	d.rest, d.scalar = rest, lua.LNumber(n)
	return "T_NUMBER"
}

func (d *jsonDecoder) scanString() string {
	out := memoryLimitedBuffer{c: d.c}
	for {
		i := strings.IndexAny(d.rest, `"\`)
		if i < 0 {
			d.offset = len(d.input)
			return "unexpected end of string"
		}
		out.write(d.rest[:i])
		d.rest = d.rest[i:]
		if d.skip(`"`) {
			d.scalar = out.value()
			return "T_STRING"
		}
		offset := len(d.input) - len(d.rest)
		r, problem := d.scanEscape()
		if problem != "" {
			d.offset = offset
			return problem
		}
		out.write(string(r))
	}
}

func (d *jsonDecoder) scanEscape() (r rune, problem string) {
	letter := byteAt(d.rest, 1)
	if i := strings.IndexByte(jsonEscapeLetters, letter); i >= 0 {
		d.rest = d.rest[2:]
		return rune(jsonEscaped[i]), ""
	}
	if letter != 'u' {
		return 0, "invalid escape code"
	}
	r, ok := d.scanCodeUnit()
	if utf16.IsSurrogate(r) {
		low, _ := d.scanCodeUnit()
		r = utf16.DecodeRune(r, low)
		ok = r != unicode.ReplacementChar
	}
	if !ok {
		return 0, "invalid unicode escape code"
	}
	return r, ""
}

func (d *jsonDecoder) scanCodeUnit() (rune, bool) {
	if !d.skip(`\u`) || len(d.rest) < 4 {
		return 0, false
	}
	n, err := strconv.ParseUint(d.rest[:4], 16, 16)
	d.rest = d.rest[4:]
	return rune(n), err == nil
}
