package payload

import (
	"errors"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Path selects members nested inside a decoded value. The empty path selects the value itself.
type Path []PathStep

// PathStep selects members of a container.
type PathStep struct {
	Names    []string      // globs, in order of preference
	Encoding DecoderChains // if set, the members are strings that hold a serialized value
}

// ParsePath parses steps separated by dots, as in "user.id|name" or "[warden.user.*.key].0". "." is the empty path.
func ParsePath(text string) (Path, error) {
	var path Path
	for more := text != "."; more; {
		var step string
		valid := true
		if strings.HasPrefix(text, "[") {
			step, text, valid = strings.Cut(text[1:], "]")
			text, more = strings.CutPrefix(text, ".")
			valid = valid && (more || text == "")
		} else {
			step, text, more = strings.Cut(text, ".")
		}
		names := strings.Split(step, "|")
		if !valid || slices.Contains(names, "") || strings.ContainsAny(step, "[]") {
			return nil, errors.New(`must be names separated by dots, as in "user.id" or "[name.with.dots].0"`)
		}
		path = append(path, PathStep{Names: names})
	}
	return path, nil
}

// Matches reports whether the step selects a name from a profile. Use [Reader.Matches] for a client's.
func (s PathStep) Matches(name string) bool {
	return slices.ContainsFunc(s.Names, func(glob string) bool { return matchGlob(keyspace.Match, glob, name) })
}

func isGlob(name string) bool { return strings.ContainsAny(name, "*?") }

func matchGlob(match func(glob, name string) bool, glob, name string) bool {
	return glob == name || (isGlob(glob) && match(glob, name))
}

// MemberFilter is the set of member names that a Reader keeps. It is immutable.
type MemberFilter struct {
	names map[string]bool
	globs PathStep
}

// NewMemberFilter returns the filter for all paths that will be passed to [Reader.Find].
func NewMemberFilter(paths ...Path) *MemberFilter {
	// The decoders themselves need these names to unwrap values.
	f := &MemberFilter{
		names: map[string]bool{"0": true, "@value": true, "value": true, "m": true, "c": true, "Values": true},
	}
	for _, step := range slices.Concat(paths...) {
		for _, name := range step.Names {
			if isGlob(name) && !f.names[name] {
				f.globs.Names = append(f.globs.Names, name)
			}
			f.names[name] = true
		}
	}
	return f
}
