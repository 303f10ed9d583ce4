package keyspace

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
)

const (
	errNotFloat Error = "ERR value is not a valid float"
	errNegative Error = "ERR value is out of range, must be positive"
)

// ParseInt parses a decimal integer as Redis does: without a plus sign, spaces, leading zeros or "-0". The error is
// [ErrNotInteger].
func ParseInt(s string) (int64, error) {
	digits := strings.TrimPrefix(s, "-")
	validStart := digits != "" && '1' <= digits[0] && digits[0] <= '9'
	if s != "0" && (!validStart || len(digits) > 19) {
		return 0, ErrNotInteger
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0, ErrNotInteger
	}
	return n, nil
}

// parseIntAtLeast returns the same error for a malformed number and for one that is too small.
func parseIntAtLeast(s string, minimum int64, invalid Error) (int64, error) {
	n, err := ParseInt(s)
	if err != nil || n < minimum {
		return 0, invalid
	}
	return n, nil
}

func parseIntBetween(s string, minimum, maximum int64) (int64, error) {
	n, err := ParseInt(s)
	if err == nil && (n < minimum || n > maximum) {
		return 0, Error(fmt.Sprintf("ERR value is out of range, value must between %d and %d", minimum, maximum))
	}
	return n, err
}

// parseNegatableInt parses an integer whose sign selects a mode, so that its absolute value must not overflow.
func parseNegatableInt(s string) (int64, error) {
	return parseIntBetween(s, -math.MaxInt64, math.MaxInt64)
}

func addInts(a, b int64) (int64, error) {
	overflows := b > 0 && a > math.MaxInt64-b
	underflows := b < 0 && a < math.MinInt64-b
	if overflows || underflows {
		return 0, Error("ERR increment or decrement would overflow")
	}
	return a + b, nil
}

// floatLiteral is a number in the syntax of C's strtod, other than NaN.
type floatLiteral struct {
	text, mantissa, exponent string  // in Go's syntax and lower case
	value                    float64 // infinite or zero if out of range
}

func scanFloat(s string) (f floatLiteral, ok bool) {
	if strings.ContainsFunc(s, func(r rune) bool { return r == '_' || r > 'z' }) {
		return f, false
	}
	f.text = strings.ToLower(s)
	marker := "e"
	if strings.Contains(f.text, "x") {
		if marker = "p"; !strings.Contains(f.text, marker) {
			f.text += "p0"
		}
	}
	f.mantissa, f.exponent, _ = strings.Cut(f.text, marker)
	var err error
	f.value, err = strconv.ParseFloat(f.text, 64)
	return f, !errors.Is(err, strconv.ErrSyntax) && !math.IsNaN(f.value)
}

func (f floatLiteral) isZeroOrInf() bool {
	return strings.Trim(f.mantissa, "+-0x.") == "" || strings.Contains(f.mantissa, "inf")
}

// parseFloat parses a score. It accepts infinity, but no number that overflows or underflows.
func parseFloat(s string) (float64, error) {
	f, ok := scanFloat(s)
	if !ok {
		return 0, errNotFloat
	}
	roundedToZeroOrInf := (f.value == 0 || math.IsInf(f.value, 0)) && !f.isZeroOrInf()
	if roundedToZeroOrInf {
		return 0, errNotFloat
	}
	return f.value, nil
}

// decimalPlaces bounds the digits that a number has when it is written without an exponent. s may be malformed.
func decimalPlaces(s string) Work {
	const longestExponent = len("e-32768")
	end := s[max(0, len(s)-longestExponent):]
	if i := strings.LastIndexAny(end, "eEpP"); i >= 0 {
		exponent, _ := strconv.ParseInt(end[i+1:], 10, 16) // the nearest value if it is out of range
		return Work(len(s)) + Work(max(exponent, -exponent))
	}
	if strings.ContainsAny(s[:min(len(s), longDoubleChars)], "eEpP") { // an exponent with leading zeros
		return Work(len(s)) + math.MaxInt16
	}
	return Work(len(s))
}

// floatCost returns the cost of scanFloat. Beyond the digits of a uint64, strconv may need its decimal arithmetic.
func floatCost(s string) Work {
	const fastPlaces, maxPlaces, placeCost, byteCost = 19, 800, 100, 12
	return formatCost + Work(len(s))*byteCost + min(max(decimalPlaces(s)-fastPlaces, 0), maxPlaces)*placeCost
}

// longDoubleCost returns the cost of parseLongDouble, and of formatting a sum of the same magnitude.
func longDoubleCost(s string) Work {
	const baseCost, placeCost, squaresPerUnit = 4000, 100, 16
	if len(s) >= longDoubleChars {
		return 0
	}
	places := decimalPlaces(s)
	return baseCost + places*placeCost + places*min(places, longDoubleChars)/squaresPerUnit
}

// FormatFloat formats a number in the notation that Redis chooses for scores, with the fewest digits that parse back to
// f. For a few numbers Redis (Grisu2) prints other final digits, which denote the same float64.
func FormatFloat(f float64) string {
	switch {
	case f == 0 || math.IsNaN(f) || math.IsInf(f, 0):
		return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'f', 0, 64), "+"))
	case f == math.Trunc(f) && math.Abs(f) <= 1<<62:
		return strconv.FormatInt(int64(f), 10)
	}
	mantissa, suffix, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
	exponent, _ := strconv.Atoi(suffix)
	_, fraction, _ := strings.Cut(mantissa, ".")
	if lastDigit := exponent - len(fraction); (-7 < lastDigit && lastDigit < 8) || (-4 < exponent && exponent < 4) {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return fmt.Sprintf("%se%+d", mantissa, exponent)
}

// INCRBYFLOAT computes in C's long double. We emulate the 80-bit format of x86 on every platform.
const (
	longDoubleBits   = 64
	longDoubleMaxExp = 16384
	longDoubleMinExp = -16445
	longDoubleChars  = 5 * 1024 // MAX_LONG_DOUBLE_CHARS in Redis
)

func parseLongDouble(s string) (*big.Float, error) {
	if len(s) >= longDoubleChars {
		return nil, errNotFloat
	}
	f, ok := scanFloat(s)
	if !ok {
		return nil, errNotFloat
	}
	result := new(big.Float).SetPrec(longDoubleBits)
	if f.isZeroOrInf() {
		return result.SetFloat64(f.value), nil
	}
	// The exponent is limited first, because the exact fraction grows with it.
	if _, err := strconv.ParseInt(f.exponent, 10, 16); errors.Is(err, strconv.ErrRange) {
		return nil, errNotFloat
	}
	exact, ok := new(big.Rat).SetString(f.text)
	if !ok {
		return nil, errNotFloat
	}
	if exp := result.SetRat(exact).MantExp(nil); exp < longDoubleMinExp || exp > longDoubleMaxExp {
		return nil, errNotFloat
	}
	return result, nil
}

// addLongDoubles returns the sum with up to 17 decimal places.
func addLongDoubles(a, b *big.Float) (string, error) {
	const errNotFinite Error = "ERR increment would produce NaN or Infinity"
	if a.IsInf() || b.IsInf() {
		return "", errNotFinite
	}
	sum := new(big.Float).SetPrec(longDoubleBits).Add(a, b)
	switch exp := sum.MantExp(nil); {
	case exp > longDoubleMaxExp:
		return "", errNotFinite
	case exp < -64: // the sum rounds to zero, and formatting it would take quadratic time
		return "0", nil
	}
	text := strings.TrimSuffix(strings.TrimRight(sum.Text('f', 17), "0"), ".")
	if text == "-0" {
		return "0", nil
	}
	return text, nil
}
