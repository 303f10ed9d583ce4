package script

import (
	"fmt"
	"strings"
)

// formatDirective is a conversion of string.format, such as %-5.2f. Without a precision, that field is -1.
type formatDirective struct {
	flags            string
	width, precision int
	verb             byte
}

func stringFormat(c luaCall) int {
	format, out := c.stringArg(1), memoryLimitedBuffer{c: c}
	for arg := 2; ; {
		text, rest, found := strings.Cut(format, "%")
		out.write(text)
		if !found {
			return c.pushResults(out.value())
		}
		if format, found = strings.CutPrefix(rest, "%"); found {
			out.write("%")
			continue
		}
		c.checkArg(arg <= c.GetTop(), arg, "no value")
		var d formatDirective
		if d, format = parseDirective(c, rest); d.verb == 'q' {
			out.quote(c.stringArg(arg), escapeLua)
		} else {
			out.write(d.format(c, arg))
		}
		arg++
	}
}

func parseDirective(c luaCall, s string) (formatDirective, string) {
	rest := strings.TrimLeft(s, "-+ #0")
	d := formatDirective{flags: s[:len(s)-len(rest)], precision: -1}
	if len(d.flags) > 5 {
		c.throwf("invalid format (repeated flags)")
	}
	if d.width, rest = cutDigits(rest, 2); byteAt(rest, 0) == '.' {
		d.precision, rest = cutDigits(rest[1:], 2)
	}
	if d.verb = byteAt(rest, 0); isDigit(d.verb) {
		c.throwf("invalid format (width or precision too long)")
	}
	return d, rest[min(1, len(rest)):]
}

// cutDigits reads a decimal number of at most limit digits from the start of s.
func cutDigits(s string, limit int) (n int, rest string) {
	for ; limit > 0 && isDigit(byteAt(s, 0)); limit-- {
		n, s = 10*n+int(s[0]-'0'), s[1:]
	}
	return n, s
}

func (d formatDirective) format(c luaCall, arg int) string {
	switch d.verb {
	case 'c':
		return d.pad(string([]byte{byte(c.intArg(arg))}))
	case 's':
		return d.pad(substring(c.stringArg(arg), 1, d.precision))
	case 'd', 'i':
		return d.sprintf('d', toInt64(c.numberArg(arg)))
	case 'u':
		return d.sprintf('d', toUint64(c.numberArg(arg)))
	case 'o', 'x', 'X':
		return d.sprintf(d.verb, toUint64(c.numberArg(arg)))
	case 'e', 'E', 'f', 'g', 'G':
		n := c.numberArg(arg)
		if !isFinite(n) {
			return d.pad(formatNumber(n, -1))
		}
		if d.precision < 0 {
			d.precision = 6
		}
		return d.sprintf(d.verb, n)
	}
	c.throwf("invalid option '%%%c' to 'format'", d.verb)
	return ""
}

func (d formatDirective) sprintf(verb byte, number any) string {
	if d.precision < 0 {
		return fmt.Sprintf("%"+d.flags+"*"+string(verb), d.width, number)
	}
	return fmt.Sprintf("%"+d.flags+"*.*"+string(verb), d.width, d.precision, number)
}

// pad counts bytes, where fmt would count runes.
func (d formatDirective) pad(s string) string {
	padding := strings.Repeat(" ", max(d.width-len(s), 0))
	if strings.Contains(d.flags, "-") {
		return s + padding
	}
	return padding + s
}

// quote writes s in double quotes. escape returns "" for a byte that stands for itself.
func (b *memoryLimitedBuffer) quote(s string, escape func(byte) string) {
	b.write(`"`)
	copied := 0
	for i := range len(s) {
		if escaped := escape(s[i]); escaped != "" {
			b.write(s[copied:i], escaped)
			copied = i + 1
		}
	}
	b.write(s[copied:], `"`)
}

func escapeLua(b byte) string {
	switch b {
	case '"', '\\', '\n':
		return `\` + string(b)
	case '\r':
		return `\r`
	case 0:
		return `\000`
	}
	return ""
}
