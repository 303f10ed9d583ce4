package passwordpolicy

import (
	"hash/maphash"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// DenyList is an immutable set of passwords and words. It holds 64-bit hashes, so an entry takes at most 16 bytes. The
// zero value is empty.
type DenyList struct {
	seed   maphash.Seed
	hashes []uint64 // sorted
}

// ParseDenyList returns the list that has one entry in each line of text. Case and surrounding spaces are ignored.
func ParseDenyList(text string) DenyList {
	l := DenyList{seed: maphash.MakeSeed()}
	for line := range strings.Lines(text) {
		entry, _ := Prepare(strings.TrimSpace(line))
		for _, form := range formsOf(norm.NFKC.String(entry)) {
			l.hashes = append(l.hashes, maphash.String(l.seed, form))
		}
	}
	slices.Sort(l.hashes)
	l.hashes = slices.Clone(slices.Compact(l.hashes))
	return l
}

// contains reports whether a prepared password in NFKC is an entry, or has the stem of one.
func (l DenyList) contains(password string) bool {
	return len(l.hashes) > 0 && slices.ContainsFunc(formsOf(password), func(form string) bool {
		_, found := slices.BinarySearch(l.hashes, maphash.String(l.seed, form))
		return found
	})
}

// formsOf returns the lower case and the stem of a password, unless they are empty.
func formsOf(password string) []string {
	return slices.DeleteFunc([]string{strings.ToLower(password), stem(password)}, func(s string) bool { return s == "" })
}
