package payload

import (
	"iter"
	"regexp"
	"slices"
	"strings"
)

// Limits of the exploration of one value, in addition to its Budget.
const (
	maxChainLength     = 4
	maxExploredDepth   = 6
	maxExploredMembers = 512
	trialBytes         = 64 // charged for each attempt to decode
	// minWrappedBytes keeps short words from passing for base64 or MessagePack.
	minWrappedBytes = 16
)

// Layout is the structure of a value whose encoding was not known.
type Layout struct {
	Encoding string  // a chain of decoders; "" for a hash, and for a string that no chain decodes
	Fields   []Field // the strings and integers, shallow ones first
}

// Field is a string or an integer inside a value. The empty path is the whole value.
type Field struct {
	Path []FieldStep
	Text string
}

// FieldStep is a member on the way to a Field.
type FieldStep struct {
	Name     string
	Encoding string // the chain of decoders of a member that holds a serialized value, or ""
}

// explorer tries decoders on values. It keeps all members.
type explorer struct {
	filter *MemberFilter
	budget *Budget
}

func newExplorer(budget *Budget) explorer {
	return explorer{NewMemberFilter(Path{{Names: []string{"*"}}}), budget}
}

// ExploreString finds the encoding and the fields of a Redis string. If it exhausts the budget, fields are missing.
func ExploreString(text string, budget *Budget) Layout {
	e := newExplorer(budget)
	chain, root := e.guess(text, maxChainLength)
	return Layout{Encoding: strings.Join(chain, " "), Fields: e.fields(root)}
}

// ExploreHash is ExploreString for the alternating fields and values of a Redis hash.
func ExploreHash(elements iter.Seq[string], budget *Budget) Layout {
	e := newExplorer(budget)
	return Layout{Fields: e.fields(NewReader(e.filter, budget).DecodeHash(elements))}
}

// formatMark matches the marks that libraries put before a serialized value, such as "!" and "j:". It accepts too
// little to reveal any data.
var formatMark = regexp.MustCompile(`^(?:[a-z][0-9]?:|[!#$%&*+=?@^~])`)

// decodersFor returns the decoders to try on text. One that accepts a special case of another comes first.
func decodersFor(text string) []string {
	names := []string{"json", "pickle", "php", "php-session", "igbinary", "rails-cache", "java", "zlib", "gzip"}
	if strings.HasPrefix(text, `[["Map"`) {
		names = slices.Insert(names, 0, "devalue")
	}
	if len(text) >= minWrappedBytes || (text[0] > 0x80 && text[0] <= 0x8f) { // or a small MessagePack map
		names = append(names, "msgpack", "scs", "gob", "storable", "django-signed", "base64")
	}
	if mark := formatMark.FindString(text); mark != "" {
		names = append(names, "prefix="+mark)
	}
	return names
}

// isSelfEvident reports whether a decoder accepts so little that even a scalar result is no accident.
func isSelfEvident(decoder string) bool {
	return slices.Contains([]string{"json", "pickle", "php", "igbinary", "rails-cache", "java"}, decoder)
}

// guess returns a chain of at most maxLength decoders that consumes text, and its result. If there is none, the result
// is text itself.
func (e explorer) guess(text string, maxLength int) (chain []string, value any) {
	if text == "" || maxLength == 0 {
		return nil, text
	}
	for _, name := range decodersFor(text) {
		if !e.budget.charge(trialBytes) {
			break
		}
		encoding, _ := ParseDecoderChains([]string{name}) // all names are valid
		decoded := NewReader(e.filter, e.budget).DecodeString(text, encoding)
		if IsContainer(decoded) {
			return []string{name}, decoded
		}
		inner, isString := decoded.(string)
		if !isString || inner == text {
			continue
		}
		if rest, value := e.guess(inner, maxLength-1); rest != nil || isSelfEvident(name) {
			return append([]string{name}, rest...), value
		}
	}
	return nil, text
}

// fields walks a decoded value breadth first, and decodes the members that are themselves serialized.
func (e explorer) fields(root any) (fields []Field) {
	type node struct {
		path  []FieldStep
		value any
	}
	queue := []node{{nil, root}}
	visited := map[*object]bool{}
	for i := 0; i < len(queue) && !e.budget.Exhausted(); i++ {
		path := queue[i].path
		if text, ok := queue[i].value.(string); ok {
			fields = append(fields, Field{path, text})
		}
		o, ok := queue[i].value.(*object)
		if !ok || visited[o] || len(path) == maxExploredDepth {
			continue
		}
		visited[o] = true
		for m := o.last; m != nil && len(queue) < maxExploredMembers; m = m.previous {
			step, value := e.member(m)
			queue = append(queue, node{append(slices.Clip(path), step), value})
		}
	}
	return fields
}

func (e explorer) member(m *member) (FieldStep, any) {
	value := m.value
	if decode, ok := value.(lazyValue); ok {
		value = decode()
	}
	var chain []string
	if text, ok := value.(string); ok {
		chain, value = e.guess(text, maxChainLength)
	}
	return FieldStep{Name: m.name, Encoding: strings.Join(chain, " ")}, value
}
