package payload

import (
	"iter"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxDepth bounds the stack of the recursive decoders: PHP, igbinary, Marshal, Java and gob. Applications stop far
	// earlier: PHP's unserialize at 4,096 levels, Go's JSON at 10,000, Ruby and Java at the end of their stacks.
	maxDepth = 100_000
	// maxInflatedBytes bounds what is decompressed for one value.
	maxInflatedBytes = 8 << 20
	// maxIndex bounds the elements of a list that a path can select.
	maxIndex = 100
	// workPerByte is the decoding work allowed per input byte. It keeps back-references from causing more than linear
	// work.
	workPerByte = 32
	minWork     = 4096
)

// UnreadableValue stands for a value that exists but cannot be decoded.
type UnreadableValue struct{}

// object is a map, a list or an instance of a class. The members of a list are named "0", "1" and so on. An object can
// contain itself.
type object struct {
	last     *member // of those that the filter keeps
	elements int32
	nonEmpty bool
}

type member struct {
	name     string
	value    any
	previous *member
}

func (o *object) get(name string) any {
	for m := o.last; m != nil; m = m.previous {
		if m.name == name {
			return m.value
		}
	}
	return nil
}

// lazyValue is a member that is decoded only when a path reaches it.
type lazyValue func() any

// IsContainer reports whether a value is a map, a list or an instance.
func IsContainer(value any) bool {
	_, ok := value.(*object)
	return ok
}

// IsEmpty reports whether a value is null, false, "" or a container without members.
func IsEmpty(value any) bool {
	if o, ok := value.(*object); ok {
		return !o.nonEmpty
	}
	return value == nil || value == false || value == ""
}

// Reader reads one stored value. It is not safe for concurrent use.
type Reader struct {
	filter   *MemberFilter
	budget   *Budget
	work     int // that remains
	deepest  int // the greatest depth of nesting that has been charged
	inflated int
	nested   map[*member]any // decoded strings
}

// NewReader returns a reader that keeps the members which pass the filter.
func NewReader(filter *MemberFilter, budget *Budget) *Reader {
	return &Reader{filter: filter, budget: budget, work: minWork}
}

// DecodeString decodes a Redis string.
func (r *Reader) DecodeString(text string, encoding DecoderChains) any {
	r.work += workPerByte * len(text)
	return r.decode(text, encoding)
}

// DecodeHash returns a container for the alternating fields and values of a Redis hash.
func (r *Reader) DecodeHash(elements iter.Seq[string]) any {
	o := &object{}
	field, isValue := "", false
	for element := range elements {
		if !r.budget.charge(visitBytes) {
			return UnreadableValue{}
		}
		r.work += workPerByte * len(element)
		if isValue {
			r.putMember(o, field, element)
		}
		field, isValue = element, !isValue
	}
	return o
}

// Find returns the values at a path, with [UnreadableValue] for each branch that cannot be followed. Members that match
// one glob are ordered by name; of members with the same name, the last one wins.
func (r *Reader) Find(value any, path Path) []any {
	if len(path) == 0 || value == (UnreadableValue{}) {
		return []any{value}
	}
	o, ok := value.(*object)
	if !ok {
		return nil
	}
	var found []any
	for _, glob := range path[0].Names {
		for _, m := range r.matchingMembers(o, glob) {
			// Limit the results, which containers referenced many times could multiply. Callers need only one.
			if len(found) < maxIndex {
				found = append(found, r.Find(r.decodeMember(m, path[0].Encoding), path[1:])...)
			}
		}
	}
	if r.work < 0 {
		return []any{UnreadableValue{}}
	}
	return found
}

func (r *Reader) matchingMembers(o *object, glob string) []*member {
	var all []*member
	for m := o.last; m != nil && r.spendDecodingBudget(1+len(m.name)); m = m.previous {
		if matchGlob(r.budget.Match, glob, m.name) {
			all = append(all, m)
		}
	}
	slices.SortStableFunc(all, func(a, b *member) int { return strings.Compare(a.name, b.name) })
	return slices.CompactFunc(all, func(a, b *member) bool { return a.name == b.name })
}

func (r *Reader) decodeMember(m *member, encoding DecoderChains) any {
	if decode, ok := m.value.(lazyValue); ok {
		m.value = decode()
	}
	text, ok := m.value.(string)
	if !ok || encoding == nil {
		return m.value
	}
	if r.nested == nil {
		r.nested = map[*member]any{}
	}
	if _, ok := r.nested[m]; !ok {
		r.nested[m] = r.decode(text, encoding)
	}
	return r.nested[m]
}

func (r *Reader) spendDecodingBudget(work int) bool {
	r.work -= work
	return r.budget.charge((work+workPerCharge-1)/workPerCharge) && r.work >= 0
}

// putMember sets a member of o, unless its name is not a string or no path can select it.
func (r *Reader) putMember(o *object, name, value any) {
	o.nonEmpty = true
	if text, ok := name.(string); ok && r.keeps(text) {
		r.addMember(o, text, value)
	}
}

func (r *Reader) addMember(o *object, name string, value any) {
	if r.budget.charge(memberBytes) {
		o.last = &member{name, value, o.last}
	}
}

// keeps reports whether a member's name passes the filter.
func (r *Reader) keeps(name string) bool {
	return len(name) <= maxNameBytes && (r.filter.names[name] || r.Matches(r.filter.globs, name))
}

// Matches is [PathStep.Matches] within the budget.
func (r *Reader) Matches(step PathStep, name string) bool {
	return slices.ContainsFunc(step.Names, func(glob string) bool { return matchGlob(r.budget.Match, glob, name) })
}

// maxNameBytes bounds the names that a path can select.
const maxNameBytes = 256

func (r *Reader) appendElement(list *object, value any) {
	if list.elements < maxIndex {
		r.putMember(list, strconv.Itoa(int(list.elements)), value)
		list.elements++
	}
}
