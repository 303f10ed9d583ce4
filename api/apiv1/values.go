package apiv1

import (
	"encoding/json"
	"math"
	"strconv"
	"time"
)

// Timestamp is a time in JSON: RFC 3339, in UTC, with exactly three decimals. The zero time is null.
type Timestamp time.Time

// AppendTo appends the JSON form. Package time formats RFC 3339 without decimals several times faster than a custom
// layout, so the decimals are appended separately.
func (t Timestamp) AppendTo(b []byte) []byte {
	utc := time.Time(t).UTC()
	if utc.IsZero() {
		return append(b, "null"...)
	}
	b = utc.AppendFormat(append(b, '"'), time.RFC3339)
	ms := utc.Nanosecond() / int(time.Millisecond)
	return append(b[:len(b)-len("Z")], '.', byte('0'+ms/100), byte('0'+ms/10%10), byte('0'+ms%10), 'Z', '"')
}

// MarshalJSON implements json.Marshaler.
func (t Timestamp) MarshalJSON() ([]byte, error) {
	const length = len(`"2006-01-02T15:04:05.000Z"`)
	return t.AppendTo(make([]byte, 0, length)), nil
}

// UnmarshalJSON accepts null and any RFC 3339 time, which it converts to UTC.
func (t *Timestamp) UnmarshalJSON(data []byte) error {
	var parsed time.Time
	err := parsed.UnmarshalJSON(data)
	*t = Timestamp(parsed.UTC())
	return err
}

// Seconds is a duration in JSON and in query parameters: a number of seconds, rounded to the millisecond.
type Seconds time.Duration

// minusOne is the API's sentinel duration. As an idle timeout it marks a permanent session; as a touch window it means
// session.TouchWindowAuto.
const minusOne = Seconds(-time.Second)

// SecondsFromFloat converts a number of seconds. It clamps values beyond 146 years, half the range of time.Duration.
func SecondsFromFloat(seconds float64) Seconds {
	const limit = math.MaxInt64 / float64(time.Second) / 2
	return Seconds(time.Duration(math.Round(max(-limit, min(seconds, limit))*1000)) * time.Millisecond)
}

// AppendTo appends the number without trailing zeros.
func (s Seconds) AppendTo(b []byte) []byte {
	return strconv.AppendFloat(b, math.Round(float64(s)/float64(time.Millisecond))/1000, 'f', -1, 64)
}

// String returns the number as AppendTo writes it.
func (s Seconds) String() string { return string(s.AppendTo(nil)) }

// MarshalJSON implements json.Marshaler.
func (s Seconds) MarshalJSON() ([]byte, error) { return s.AppendTo(nil), nil }

// UnmarshalJSON implements json.Unmarshaler.
func (s *Seconds) UnmarshalJSON(data []byte) error {
	var seconds float64
	err := json.Unmarshal(data, &seconds)
	*s = SecondsFromFloat(seconds)
	return err
}

// CeilSeconds rounds up to whole seconds, as Retry-After, Age and Max-Age need them.
func CeilSeconds(d time.Duration) int { return int(math.Ceil(d.Seconds())) }

// nilIfZero maps the zero value to null.
func nilIfZero[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

// valueOr returns *p, or fallback if p is nil.
func valueOr[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}

// nonNilSlice makes a nil slice encode as [] instead of null.
func nonNilSlice[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}

// nonNilMap makes a nil map encode as {} instead of null.
func nonNilMap[M ~map[string]V, V any](m M) M {
	if m == nil {
		return M{}
	}
	return m
}

// mapSlice converts each item. The result is never nil.
func mapSlice[From, To any](items []From, convert func(From) To) []To {
	converted := make([]To, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}
