package idp

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/hydrastore/hydrastore/internal/username"
)

// prefixSeparator follows a provider's name in the names of its users. No provider's name contains it. Gitea, Radicale
// and Django accept it in a user name, unlike a slash.
const prefixSeparator = "."

// namespace is the set of user names that one provider may assign. Those of two providers never overlap.
type namespace struct {
	prefix   string   // "" = the provider is the source of bare names
	reserved []string // the prefixes of the other providers
}

func newNamespace(own *LoginConfig, all []Issuer) namespace {
	if !own.BareNames {
		return namespace{prefix: own.Name + prefixSeparator}
	}
	var n namespace
	for _, other := range all {
		if other.Login != nil && other.Login.Name != own.Name {
			n.reserved = append(n.reserved, other.Login.Name+prefixSeparator)
		}
	}
	return n
}

// UserPrefixes returns the prefixes of the names of the providers' users. A provider with bare names has none.
func (c *Config) UserPrefixes() (prefixes []string) {
	for _, i := range c.Issuers {
		if i.Login != nil && !i.Login.BareNames {
			prefixes = append(prefixes, i.Login.Name+prefixSeparator)
		}
	}
	return prefixes
}

// has reports whether a folded name is in the namespace.
func (n namespace) has(user string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(user, prefix) }
	return hasPrefix(n.prefix) && !slices.ContainsFunc(n.reserved, hasPrefix)
}

// userName returns the folded name of the user whom the provider calls id.
func (n namespace) userName(id string) (string, error) {
	folded, err := username.Fold(id)
	var user string
	if err == nil {
		user, err = username.Fold(n.prefix + folded) // for the length
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("is absent, unverified or invalid: %w", err)
	case strings.ContainsFunc(id, isInvisible) || !differsOnlyInCase(id, folded):
		return "", errors.New("has invisible characters, surrounding spaces or variants of letters, such as full-width " +
			"ones, and so could pass for another name; change it at the identity provider")
	case !n.has(user):
		return "", errors.New("begins with the name of another provider")
	}
	return user, nil
}

func isInvisible(r rune) bool {
	return unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Variation_Selector,
		unicode.Other_Default_Ignorable_Code_Point)
}

// differsOnlyInCase reports whether folding has changed no more of id than its case and the composition of accents. A
// provider may keep apart the names that folding merges otherwise, so one of its users could take another's name.
func differsOnlyInCase(id, folded string) bool {
	composed, decomposed := norm.NFC.String(id), norm.NFD.String(id)
	isCanonical := id == composed || id == decomposed // the Kelvin sign is in neither form
	return isCanonical && norm.NFKC.String(id) == composed && strings.EqualFold(decomposed, norm.NFD.String(folded))
}
