package idp

import (
	"errors"
	"fmt"
	"slices"
	"strings"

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

// has reports whether a folded name is in the namespace.
func (n namespace) has(user string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(user, prefix) }
	return hasPrefix(n.prefix) && !slices.ContainsFunc(n.reserved, hasPrefix)
}

// userName returns the folded name of the user whom the provider calls id.
func (n namespace) userName(id string) (string, error) {
	folded, err := username.Fold(id)
	if err == nil {
		folded, err = username.Fold(n.prefix + folded) // for the length
	}
	if err != nil {
		return "", fmt.Errorf("is absent, unverified or invalid: %w", err)
	}
	if !n.has(folded) {
		return "", errors.New("begins with the name of another provider")
	}
	return folded, nil
}
