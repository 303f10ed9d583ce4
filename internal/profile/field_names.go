package profile

import (
	"regexp"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

// The limits of FieldNames.
const (
	maxFieldNames = 100
	fieldDepth    = 2 // deeper names are more often data, such as the products in a cart
)

// FieldNames returns the sorted paths of the members of a whole value, such as "passport.user". Applications also use
// data as names, so "*" replaces each of ids, and what looks like another id or an e-mail address.
func (c *SessionKeyClassifier) FieldNames(content RedisKeyContent, ids []string) (names []string) {
	content = content.withDefaultBudget()
	var paths [][]string
	switch {
	case content.kind == keyspace.TypeHash:
		paths = payload.HashMemberPaths(content.fields(), fieldDepth, content.budget)
	case content.kind == keyspace.TypeString && c.rules != nil:
		paths = payload.StringMemberPaths(content.text, c.rules.encoding, fieldDepth, content.budget)
	case content.kind == keyspace.TypeString:
		paths = payload.StringMemberPaths(content.text, nil, fieldDepth, content.budget)
	}
	for _, path := range paths {
		for i, step := range path {
			path[i] = maskData(step, ids)
		}
		names = append(names, strings.Join(path, "."))
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), maxFieldNames)]
}

var (
	longWord       = regexp.MustCompile(`[A-Za-z0-9+/=_-]{20,}`)
	addressOrBytes = regexp.MustCompile(`\S*\S@\S+|[^ -~]+`)
	// hexSuffix matches names such as Laravel's login_web_DIGEST, whose start is worth showing.
	hexSuffix = regexp.MustCompile(`[0-9a-f]{16,}$`)
)

func maskData(name string, ids []string) string {
	for _, id := range ids {
		name = strings.ReplaceAll(name, id, "*")
	}
	name = hexSuffix.ReplaceAllString(name, "*")
	name = longWord.ReplaceAllStringFunc(name, func(word string) string {
		if strings.ContainsAny(word, "0123456789") {
			return "*"
		}
		return word
	})
	return addressOrBytes.ReplaceAllString(name, "*")
}
