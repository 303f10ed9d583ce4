// Package check validates the fields of commands and stored records. Each function takes the name that the field has in
// the schema, and returns nil or a CodeInvalid error with that name and the reason. cmp.Or combines several checks. No
// error contains the bytes of a value, which may be a secret.
package check

import (
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxClockMS is the last millisecond of the year 9999, so adding a timeout to a timestamp cannot overflow.
	MaxClockMS = 253402300799999
	// MaxCounter bounds the versions, serials and sequence numbers of a snapshot, so that they cannot overflow.
	MaxCounter = 1 << 62

	maxNodeIDBytes = 128
	addressBytes   = 16
)

// That rejects a field with the given reason unless ok is true.
func That(field string, ok bool, reason string) *session.Error {
	if ok {
		return nil
	}
	return &session.Error{Code: session.CodeInvalid, Field: field, Message: reason}
}

// Range checks that lowest ≤ value ≤ highest.
func Range[T ~int | ~int32 | ~int64 | ~uint32 | ~uint64](field string, value, lowest, highest T) *session.Error {
	if value < lowest || value > highest {
		return session.Invalid(field, "is %d, outside of %d to %d", value, lowest, highest)
	}
	return nil
}

// Time checks a timestamp in Unix milliseconds.
func Time(field string, ms int64) *session.Error { return Range(field, ms, 0, MaxClockMS) }

// Len checks that a value has exactly n bytes.
func Len(field string, value []byte, n int) *session.Error {
	if len(value) != n {
		return session.Invalid(field, "has %d bytes instead of %d", len(value), n)
	}
	return nil
}

// OptionalLen checks that a value is empty or has exactly n bytes.
func OptionalLen(field string, value []byte, n int) *session.Error {
	if len(value) == 0 {
		return nil
	}
	return Len(field, value, n)
}

// LenRange checks that a value has between lowest and highest bytes.
func LenRange[T ~string | ~[]byte](field string, value T, lowest, highest int) *session.Error {
	if len(value) < lowest || len(value) > highest {
		return session.Invalid(field, "has %d bytes, outside of %d to %d", len(value), lowest, highest)
	}
	return nil
}

// Count checks that a list of n elements has at most highest.
func Count(field string, n, highest int) *session.Error {
	if n > highest {
		return session.Invalid(field, "has %d elements, at most %d are allowed", n, highest)
	}
	return nil
}

// UTF8 checks the encoding of a string.
func UTF8(field, value string) *session.Error {
	return That(field, utf8.ValidString(value), "is not valid UTF-8")
}

// KeyHash checks the length of a session.KeyHash.
func KeyHash(field string, hash []byte) *session.Error {
	return Len(field, hash, len(session.KeyHash{}))
}

// SessionID checks the length of a session.ID.
func SessionID(field string, id []byte) *session.Error { return Len(field, id, session.IDBytes) }

// OptionalSessionID is SessionID for a field that may be empty.
func OptionalSessionID(field string, id []byte) *session.Error {
	return OptionalLen(field, id, session.IDBytes)
}

// Address checks a client address: 16 bytes, or empty if it is unknown.
func Address(field string, address []byte) *session.Error {
	return OptionalLen(field, address, addressBytes)
}

// UserName checks the length of a user's name.
func UserName(field, name string) *session.Error {
	return LenRange(field, name, 1, session.MaxUserNameBytes)
}

// NodeID checks the ID of a node.
func NodeID(field, id string) *session.Error {
	if err := LenRange(field, id, 1, maxNodeIDBytes); err != nil {
		return err
	}
	return UTF8(field, id)
}

// Within prefixes the field of err, which may be nil, with the field of the enclosing message: "leases.name".
func Within(field string, err *session.Error) *session.Error {
	if err != nil {
		err.Field = field + "." + err.Field
	}
	return err
}
