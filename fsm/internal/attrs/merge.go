package attrs

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// SizeLimit returns the limit for Merge, given the bytes that the proposing node put in the command; 0 = the default.
func SizeLimit(bytes uint32) int {
	if bytes == 0 {
		return contract.DefaultAttributesBytes
	}
	return int(min(bytes, contract.MaxAttributesBytes))
}

// Changes are valid changes, sorted by name.
type Changes []*fsmpb.AttributeChange

// ParseChanges validates and sorts changes, without modifying the argument. The caller sets the field of the error.
func ParseChanges(changes []*fsmpb.AttributeChange) (Changes, *session.Error) {
	if len(changes) > session.MaxAttributes {
		return nil, contract.ErrTooManyAttributes()
	}
	byName := func(a, b *fsmpb.AttributeChange) int { return strings.Compare(a.Name, b.Name) }
	if !slices.IsSortedFunc(changes, byName) {
		changes = slices.Clone(changes)
		slices.SortFunc(changes, byName)
	}
	for i, c := range changes {
		switch {
		case c.Name == "":
			return nil, session.Invalid("", "a name is empty")
		case i > 0 && c.Name == changes[i-1].Name:
			return nil, session.Invalid("", "a name occurs twice")
		case c.Delete && len(c.Value) > 0:
			return nil, session.Invalid("", "a deletion has a value")
		case len(c.Name) > session.MaxAttributeNameBytes || len(c.Value) > contract.MaxAttributeBytes:
			return nil, reject.ClusterLimit("")
		}
	}
	return changes, nil
}

// encodedBytes returns the most by which the changes can enlarge a blob.
func (changes Changes) encodedBytes() (bytes int) {
	for _, c := range changes {
		bytes += headerBytes + len(c.Name) + len(c.Value)
	}
	return bytes
}

// Merge returns a new blob with the changes applied. It rejects growth of names and values beyond limit bytes. A blob
// that is already larger, written by a node with a higher limit, may keep its size.
func (b Blob) Merge(changes Changes, limit int) (Blob, *session.Error) {
	m := merger{limit: max(limit, b.contentBytes())}
	m.out = slices.Grow(m.out, len(b)+min(changes.encodedBytes(), limit))
	for len(b) > 0 || len(changes) > 0 {
		if len(b) > 0 {
			name, value, rest := b.cut()
			if len(changes) == 0 || string(name) < changes[0].Name {
				m.add(string(name), value)
				b = rest
				continue
			}
			if string(name) == changes[0].Name {
				b = rest
			}
		}
		if !changes[0].Delete {
			m.add(changes[0].Name, changes[0].Value)
		}
		changes = changes[1:]
	}
	if m.exceedsLimits() {
		return nil, contract.ErrAttributeQuotaExceeded(m.limit)
	}
	return m.out, nil
}

// merger builds a blob, and stops growing it once it exceeds the limits.
type merger struct {
	out                 Blob
	count, bytes, limit int
}

func (m *merger) exceedsLimits() bool { return m.count > session.MaxAttributes || m.bytes > m.limit }

func (m *merger) add(name string, value []byte) {
	m.count++
	m.bytes += len(name) + len(value)
	if !m.exceedsLimits() {
		m.out = appendAttribute(m.out, name, value)
	}
}
