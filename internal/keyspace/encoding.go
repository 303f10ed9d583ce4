package keyspace

import (
	"encoding/binary"
	"errors"
	"fmt"
)

var errTruncated = errors.New("truncated element")

// AppendEncoded appends the content of a value to b: a string itself, or else each of [Value.Elements] after its length
// as a varint. The encoding omits the type. It is part of the log and snapshot formats.
func AppendEncoded(b []byte, v Value) []byte {
	if s, isString := v.(String); isString {
		return append(b, s...)
	}
	for element := range v.Elements() {
		b = binary.AppendUvarint(b, uint64(len(element)))
		b = append(b, element...)
	}
	return b
}

// Decode is the inverse of [AppendEncoded]. A string shares the memory of data. The data may be untrusted: Decode
// rejects a truncated element, and all that [AppendElements] does.
func Decode(t Type, data string) (Value, error) {
	if t == TypeString {
		return String(data), nil
	}
	elements := make([]string, 0, CountEncoded(t, data))
	for data != "" {
		element, rest, ok := cutEncoded(data)
		if !ok {
			return nil, fmt.Errorf("decode %s value: %w", t, errTruncated)
		}
		elements = append(elements, element)
		data = rest
	}
	return AppendElements(nil, t, elements)
}

// CountEncoded returns the number of elements in the result of [AppendEncoded], up to the first truncated one.
func CountEncoded(t Type, data string) (count int) {
	if t == TypeString {
		return 1
	}
	for ; data != ""; count++ {
		_, rest, ok := cutEncoded(data)
		if !ok {
			break
		}
		data = rest
	}
	return count
}

// cutEncoded splits off a string that follows its length as a varint. ok is false if either is truncated.
func cutEncoded(data string) (element, rest string, ok bool) {
	length, n := binary.Uvarint([]byte(data[:min(len(data), binary.MaxVarintLen64)]))
	if n <= 0 || length > uint64(len(data)-n) {
		return "", "", false
	}
	end := n + int(length)
	return data[n:end], data[end:], true
}
