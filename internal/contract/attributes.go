package contract

import (
	"encoding/json"
	"encoding/json/jsontext"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/session"
)

// AttributeLimits are a node's size limits for the attributes of a session.
type AttributeLimits struct {
	Bytes      int // of one value, in canonical JSON; from DefaultAttributeBytes to MaxAttributeBytes
	TotalBytes int // of names and values together; from DefaultAttributesBytes to MaxAttributesBytes
}

// DefaultAttributeLimits returns the limits that apply unless configured otherwise.
func DefaultAttributeLimits() AttributeLimits {
	return AttributeLimits{Bytes: DefaultAttributeBytes, TotalBytes: DefaultAttributesBytes}
}

// Validate reports the first field that is out of bounds.
func (l AttributeLimits) Validate() error {
	switch {
	case l.Bytes < DefaultAttributeBytes || l.Bytes > MaxAttributeBytes:
		return session.Invalid("limits.attribute_value", "must be from %dKiB to %dKiB",
			DefaultAttributeBytes>>10, MaxAttributeBytes>>10)
	case l.TotalBytes < max(DefaultAttributesBytes, l.Bytes) || l.TotalBytes > MaxAttributesBytes:
		return session.Invalid("limits.total_attributes",
			"must be from %dKiB to %dKiB, and no less than limits.attribute_value",
			DefaultAttributesBytes>>10, MaxAttributesBytes>>10)
	}
	return nil
}

// MaxSealedBytes returns the maximum length of a value that can be sealed.
func (l AttributeLimits) MaxSealedBytes() int { return l.Bytes - SealOverheadBytes }

// CheckSealedValueSizes validates the lengths of values that are to be sealed.
func (l AttributeLimits) CheckSealedValueSizes(values session.Attributes) error {
	for _, value := range values {
		if len(value) > l.MaxSealedBytes() {
			return errSealedValueTooLarge(len(value), l.MaxSealedBytes())
		}
	}
	return nil
}

// CanonicalPatch validates every value of p and returns it in canonical JSON (no insignificant space, sorted object
// keys), so that equal values have equal bytes before they reach the log. Deletions stay "null". A repeated key is
// invalid.
func CanonicalPatch(p session.AttributePatch, l AttributeLimits) (session.AttributePatch, error) {
	if len(p) > session.MaxAttributes {
		return nil, ErrTooManyAttributes()
	}
	out := make(session.AttributePatch, len(p))
	total := 0
	for name, value := range p {
		if err := validateAttributeName(name); err != nil {
			return nil, err
		}
		canonical, err := canonicalValue(name, value, l.Bytes)
		if err != nil {
			return nil, err
		}
		total += len(name) + len(canonical)
		out[name] = canonical
	}
	if total > l.TotalBytes {
		return nil, session.TooLarge("attributes", "names and values have at most %d bytes together, these have %d; "+
			"limits.total_attributes raises that", l.TotalBytes, total)
	}
	return out, nil
}

// CanonicalAttributes is CanonicalPatch for initial values. Null values are dropped.
func CanonicalAttributes(a session.Attributes, l AttributeLimits) (session.Attributes, error) {
	patch, err := CanonicalPatch(session.AttributePatch(a), l)
	if err != nil {
		return nil, err
	}
	out := session.Attributes(patch)
	for name, value := range out {
		if IsDeletion(value) {
			delete(out, name)
		}
	}
	return out, nil
}

// IsDeletion reports whether a canonical patch value deletes its key.
func IsDeletion(value json.RawMessage) bool { return string(value) == "null" }

// ReservedAttributePrefix is the name prefix of attributes that only Hydrastore sets.
const ReservedAttributePrefix = "hydrastore."

func validateAttributeName(name string) error {
	switch {
	case strings.HasPrefix(name, ReservedAttributePrefix):
		return session.Invalid("attributes", "names that begin with %q are reserved", ReservedAttributePrefix)
	case name == "":
		return session.Invalid("attributes", "an attribute needs a name")
	case len(name) > session.MaxAttributeNameBytes:
		return session.TooLarge("attributes", "an attribute's name has at most %d bytes", session.MaxAttributeNameBytes)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return session.Invalid("attributes", "an attribute's name must be valid UTF-8 without control characters")
	}
	return nil
}

func canonicalValue(name string, value json.RawMessage, maxSize int) (json.RawMessage, error) {
	if len(value) > 4*maxSize {
		return nil, errAttributeTooLarge(name, len(value), maxSize)
	}
	if err := checkDepth(name, value); err != nil {
		return nil, err
	}
	// Numbers keep their text, which preserves 64-bit integers.
	canonical, err := jsontext.AppendFormat(nil, value, jsontext.ReorderRawObjects(true), jsontext.EscapeForJS(true))
	if err != nil {
		return nil, session.Invalid("attributes."+truncateForError(name),
			"the value is not one JSON value in UTF-8 without repeated keys")
	}
	if len(canonical) > maxSize {
		return nil, errAttributeTooLarge(name, len(canonical), maxSize)
	}
	return canonical, nil
}

func errAttributeTooLarge(name string, bytes, maxSize int) *session.Error {
	return session.TooLarge(
		"attributes."+truncateForError(name),
		"a value has at most %d bytes, this has %d; limits.attribute_value raises that",
		maxSize, bytes,
	)
}

// checkDepth bounds the nesting depth before any recursive code sees the value.
func checkDepth(name string, value []byte) error {
	depth, inString := 0, false
	for i := 0; i < len(value); i++ {
		switch c := value[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			depth++
			if depth > MaxAttributeDepth {
				return session.TooLarge("attributes."+truncateForError(name), "a value nests at most %d levels deep",
					MaxAttributeDepth)
			}
		case c == '}' || c == ']':
			depth--
		}
	}
	return nil
}

// errSealedValueTooLarge rejects a value that is too long to be sealed.
func errSealedValueTooLarge(bytes, maxSize int) *session.Error {
	return session.TooLarge(
		"sealed_attributes", "a sealed value has at most %d bytes, this has %d; limits.attribute_value raises that",
		maxSize, bytes,
	)
}
