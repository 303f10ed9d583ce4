package config

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A valueParser converts and validates a raw value: a decoded YAML node, or the string of a variable or flag.
type valueParser[T any] struct {
	kind  string // the type and range, as shown in docs/configuration.md
	parse func(raw any) (T, error)
}

// A settingBinding pairs a parser with the variable that receives its result. set also returns the parsed value.
type settingBinding struct {
	kind string
	set  func(raw any) (any, error)
}

// withValidation returns a parser that also rejects the values that validate rejects.
func (p valueParser[T]) withValidation(validate func(T) error) valueParser[T] {
	return transformParser(p, func(v T) (T, error) { return v, validate(v) })
}

// bindFunc binds the parser to a function that stores the value or rejects it.
func (p valueParser[T]) bindFunc(store func(T) error) settingBinding {
	return settingBinding{p.kind, func(raw any) (any, error) {
		v, err := p.parse(raw)
		if err != nil {
			return v, err
		}
		return v, store(v)
	}}
}

// bindTo binds the parser to a variable.
func (p valueParser[T]) bindTo(target *T) settingBinding {
	return p.bindFunc(func(v T) error { *target = v; return nil })
}

// transformParser returns a parser that passes the result of p through f.
func transformParser[T, U any](p valueParser[T], f func(T) (U, error)) valueParser[U] {
	return valueParser[U]{p.kind, func(raw any) (zero U, _ error) {
		v, err := p.parse(raw)
		if err != nil {
			return zero, err
		}
		return f(v)
	}}
}

// valueError reports a value of the wrong type or out of range. If the setting is a secret, the loader omits the value
// (got) from the message.
type valueError struct {
	want string // describes the expected value; ends with punctuation, as the actual value follows
	got  any
}

func (e valueError) Error() string { return e.want + " this is " + describeValue(e.got) }

func stringParser() valueParser[string] {
	return valueParser[string]{"string", func(raw any) (string, error) {
		switch v := raw.(type) {
		case string:
			return strings.TrimSpace(v), nil
		case int:
			return strconv.Itoa(v), nil
		}
		return "", valueError{"a text is needed here,", raw}
	}}
}

// skipEmptyString calls f only for a non-empty string, so that an empty variable or flag unsets a setting of the file.
func skipEmptyString(f func(string) error) func(string) error {
	return func(s string) error {
		if s == "" {
			return nil
		}
		return f(s)
	}
}

func enumParser(allowed ...string) valueParser[string] {
	p := stringParser().withValidation(func(s string) error {
		if slices.Contains(allowed, s) {
			return nil
		}
		return valueError{"use " + strings.Join(allowed, " or ") + ",", s}
	})
	p.kind = "`" + strings.Join(allowed, "`, `") + "`"
	return p
}

// choices returns the values that an enumParser accepts, and nil for other parsers.
func (b settingBinding) choices() []string {
	if !strings.HasPrefix(b.kind, "`") {
		return nil
	}
	return strings.Split(strings.Trim(b.kind, "`"), "`, `")
}

const kindBoolean = "boolean"

func boolParser() valueParser[bool] {
	return valueParser[bool]{kindBoolean, func(raw any) (bool, error) {
		s := strings.ToLower(strings.TrimSpace(fmt.Sprint(raw)))
		if s != "true" && s != "false" {
			return false, valueError{"true or false is needed here,", raw}
		}
		return s == "true", nil
	}}
}

// bindInvertedBool binds a boolean to a variable with the opposite meaning.
func bindInvertedBool(target *bool) settingBinding {
	return boolParser().bindFunc(func(v bool) error { *target = !v; return nil })
}

func intParser() valueParser[int] {
	return valueParser[int]{"integer", func(raw any) (int, error) {
		s, _ := stringParser().parse(raw)
		n, err := strconv.Atoi(s)
		if err != nil {
			return 0, valueError{"a whole number is needed here,", raw}
		}
		return n, nil
	}}
}

// intRangeParser accepts an integer from lo to hi, inclusive.
func intRangeParser(lo, hi int) valueParser[int] {
	return withRangeCheck(intParser(), "a number", lo, hi, strconv.Itoa)
}

// bindUint32 binds an integer whose range fits into a uint32.
func bindUint32(p valueParser[int], target *uint32) settingBinding {
	return p.bindFunc(func(n int) error {
		*target = uint32(n)
		return nil
	})
}

func durationParser() valueParser[time.Duration] {
	return valueParser[time.Duration]{"duration", func(raw any) (time.Duration, error) {
		s, _ := raw.(string)
		d, err := time.ParseDuration(strings.TrimSpace(s))
		if err != nil {
			return 0, valueError{"a duration with its unit is needed here, such as 500ms, 5s or 72h;", raw}
		}
		return d, nil
	}}
}

// durationRangeParser accepts a duration from lo to hi, inclusive.
func durationRangeParser(lo, hi time.Duration) valueParser[time.Duration] {
	return withRangeCheck(durationParser(), "a duration", lo, hi, time.Duration.String)
}

// sizeRangeParser accepts a ByteSize from lo to hi, inclusive, and returns bytes.
func sizeRangeParser[T int | int64](lo, hi T) valueParser[T] {
	p := valueParser[T]{"size", func(raw any) (T, error) {
		var s ByteSize
		if err := s.Set(fmt.Sprint(raw)); err != nil {
			return 0, valueError{err.Error() + ";", raw}
		}
		return T(s), nil
	}}
	return withRangeCheck(p, "a size", lo, hi, formatSize[T])
}

// formatSize returns a number of bytes in configuration syntax.
func formatSize[T int | int64](bytes T) string { return new(ByteSize(bytes)).String() }

// formatDuration returns a duration in configuration syntax, without trailing zero units: 5m instead of 5m0s.
func formatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

func withRangeCheck[T ~int | ~int64](
	p valueParser[T], valueDescription string, lo, hi T, format func(T) string,
) valueParser[T] {
	bounds := format(lo) + " to " + format(hi)
	p.kind += ", " + bounds
	return p.withValidation(func(v T) error {
		if v < lo || v > hi {
			return fmt.Errorf("%s from %s is needed here, this is %s", valueDescription, bounds, format(v))
		}
		return nil
	})
}

// parserAllowingZero also accepts 0, with or without a unit.
func parserAllowingZero[T ~int64](p valueParser[T]) valueParser[T] {
	return valueParser[T]{p.kind + ", or 0", func(raw any) (T, error) {
		if d, err := time.ParseDuration(strings.TrimSpace(fmt.Sprint(raw))); err == nil && d == 0 {
			return 0, nil
		}
		return p.parse(raw)
	}}
}

// stringListParser accepts a YAML list of strings, or one string with comma-separated items. It drops empty items.
func stringListParser() valueParser[[]string] {
	return valueParser[[]string]{"list", func(raw any) (items []string, _ error) {
		switch v := raw.(type) {
		case string:
			items = strings.Split(v, ",")
		case []any:
			for _, item := range v {
				s, ok := item.(string)
				if !ok {
					return nil, valueError{"every item must be a text,", item}
				}
				items = append(items, s)
			}
		default:
			return nil, valueError{"a list is needed here,", raw}
		}
		for i := range items {
			items[i] = strings.TrimSpace(items[i])
		}
		return slices.DeleteFunc(items, func(s string) bool { return s == "" }), nil
	}}
}

// listParser accepts a list and converts each item.
func listParser[T any](item func(string) (T, error)) valueParser[[]T] {
	return transformParser(stringListParser(), func(items []string) (all []T, _ error) {
		for _, s := range items {
			v, err := item(s)
			if err != nil {
				return nil, err
			}
			all = append(all, v)
		}
		return all, nil
	})
}

// maxItemsValidator rejects a list with more than n items.
func maxItemsValidator(n int) func([]string) error {
	return func(items []string) error {
		if len(items) > n {
			return fmt.Errorf("at most %d, these are %d", n, len(items))
		}
		return nil
	}
}

// bindFileContent binds a path to a function that receives the file's content. The file may have at most limit bytes.
func bindFileContent(limit int64, store func(content string) error) settingBinding {
	return stringParser().bindFunc(skipEmptyString(func(path string) error {
		content, err := readFileWithSizeLimit(path, limit)
		if err == nil {
			err = store(string(content))
		}
		if err != nil {
			return fmt.Errorf("%s %w", path, err)
		}
		return nil
	}))
}

// bindCAFile binds the path of a PEM file to a pool of CA certificates.
func bindCAFile(target **x509.CertPool) settingBinding {
	return stringParser().bindFunc(skipEmptyString(func(path string) (err error) {
		*target, err = readCAs(path)
		return err
	}))
}

func readCAs(path string) (*x509.CertPool, error) {
	pem, err := readFileWithSizeLimit(path, MaxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s holds no PEM certificate", path)
	}
	return pool, nil
}

func checkListenAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || strings.ContainsAny(host, " /") {
		return valueError{"host:port is needed here, such as 127.0.0.1:8700 or :8700 for all addresses;", address}
	}
	return nil
}

// checkDialAddress accepts an address that another machine can connect to.
func checkDialAddress(address string) error {
	host, port, _ := net.SplitHostPort(address)
	if checkListenAddress(address) != nil || isWildcardHost(host) || strings.Trim(port, "0") == "" {
		return valueError{"the host:port that others dial is needed here, such as node1.example:8701;", address}
	}
	return nil
}

func dialAddressesParser() valueParser[[]string] {
	return listParser(func(s string) (string, error) { return s, checkDialAddress(s) })
}

// isWildcardHost reports whether host means all addresses of the machine.
func isWildcardHost(host string) bool {
	if host == "" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}

// parseNetwork accepts a CIDR prefix or a single address.
func parseNetwork(s string) (netip.Prefix, error) {
	if ip, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(ip, ip.BitLen()), nil
	}
	prefix, err := netip.ParsePrefix(s)
	if err != nil {
		return prefix, valueError{"an address or a network is needed here, such as 10.0.0.5 or 10.0.0.0/8;", s}
	}
	return prefix.Masked(), nil
}

// asStringMap returns a YAML mapping with its keys as strings.
func asStringMap(raw any) (map[string]any, bool) {
	m, ok := raw.(map[string]any)
	if mixed, isMixed := raw.(map[any]any); isMixed {
		m, ok = map[string]any{}, true
		for key, v := range mixed {
			m[fmt.Sprint(key)] = v
		}
	}
	return m, ok
}

// describeValue briefly formats a value for an error message.
func describeValue(value any) string {
	switch v := value.(type) {
	case string:
		const maxBytes = 60
		if len(v) > maxBytes {
			v = v[:maxBytes] + "…"
		}
		return strconv.Quote(v)
	case map[string]any, map[any]any:
		return "a section"
	case []any:
		return "a list"
	case nil:
		return "nothing"
	}
	return fmt.Sprint(value)
}
