package script

import (
	"errors"
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	whitespace     = " \t\n\v\f\r"
	luaPrecision   = 14   // LUA_NUMBER_FMT is %.14g
	maxNumberBytes = 1024 // strconv copies its input into errors
)

// parseNumber accepts what strtod of C accepts.
func parseNumber(s string) (float64, bool) {
	s = strings.Trim(s, whitespace)
	if len(s) > maxNumberBytes || strings.Contains(s, "_") {
		return 0, false
	}
	if strings.ContainsAny(s, "xX") && !strings.ContainsAny(s, "pP") {
		s += "p0"
	}
	n, err := strconv.ParseFloat(s, 64)
	return n, err == nil || errors.Is(err, strconv.ErrRange)
}

func (c luaCall) toNumber(v lua.LValue) (float64, bool) {
	if s, ok := v.(lua.LString); ok {
		c.checkInterrupt()
		return parseNumber(string(s))
	}
	n, ok := v.(lua.LNumber)
	return float64(n), ok
}

// toString converts strings and numbers.
func toString(v lua.LValue) (string, bool) {
	if n, ok := v.(lua.LNumber); ok {
		return formatNumber(float64(n), luaPrecision), true
	}
	s, ok := v.(lua.LString)
	return string(s), ok
}

// rawToString is tostring without metamethods.
func rawToString(v lua.LValue) string {
	if s, ok := toString(v); ok {
		return s
	}
	if v.Type() == lua.LTUserData {
		return "userdata: (nil)" // cjson.null is the only one
	}
	return v.String()
}

// toInt64 truncates as a cast in C does on amd64.
func toInt64(n float64) int64 {
	if math.Abs(n) < 1<<63 {
		return int64(n)
	}
	return math.MinInt64
}

func toUint64(n float64) uint64 {
	if n >= 1<<63 {
		return uint64(toInt64(n-1<<63)) ^ 1<<63
	}
	return uint64(toInt64(n))
}

func isFinite(n float64) bool { return math.Abs(n) <= math.MaxFloat64 }

// formatNumber is %.*g of C.
func formatNumber(n float64, precision int) string {
	s := strconv.FormatFloat(n, 'g', precision, 64)
	if !isFinite(n) {
		return strings.ToLower(strings.TrimPrefix(s, "+"))
	}
	return s
}

// formatDouble formats a command argument or a double reply as Redis does since 7.2: integers in full, other numbers
// with the fewest digits that identify them.
func formatDouble(n float64) string {
	if !isFinite(n) {
		return formatNumber(n, -1)
	}
	if n == math.Trunc(n) && math.Abs(n) <= 1<<62 {
		return strconv.FormatInt(int64(n), 10)
	}
	mantissa, suffix, _ := strings.Cut(strconv.FormatFloat(n, 'e', -1, 64), "e")
	_, fraction, _ := strings.Cut(mantissa, ".")
	exponent, _ := strconv.Atoi(suffix)
	if scale := exponent - len(fraction); (-7 < scale && scale < 8) || (-4 < exponent && exponent < 4) {
		return strconv.FormatFloat(n, 'f', -1, 64)
	}
	return mantissa + "e" + suffix[:1] + strings.TrimLeft(suffix[1:], "0")
}
