package auth

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// directoryUser holds the names that identify a user in an LDAP directory.
type directoryUser struct {
	bind  string // name to bind with
	login string // the user part of the login name, case-folded

	controls []ldap.Control // of the search for its groups
}

// directoryNameMapper maps user names to directory names.
type directoryNameMapper struct {
	kind      DirectoryKind
	pattern   string // contains {user}; {domain} is already substituted
	isDN      bool
	domain    string // case-folded
	byAccount bool   // the bind name is derived from the account name, so it cannot be another user's
	attribute string // LDAP attribute that holds the login name in the user's entry
}

// Active Directory's limits for a NetBIOS name and a legacy sAMAccountName, and the characters they must not contain.
const (
	maxDomainRunes      = 15
	maxAccountRunes     = 20
	forbiddenInAccounts = `"/\[]:;|=,+*?<>@`
)

// accountPattern is the bind name DOMAIN\user.
const accountPattern = `{domain}\{user}`

// leadingRDNPattern matches a pattern whose first RDN is exactly the login name.
var leadingRDNPattern = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9-]*)=\{user\},`)

func newDirectoryNameMapper(c DirectoryConfig) (directoryNameMapper, error) {
	n := directoryNameMapper{kind: c.Kind, pattern: strings.ReplaceAll(c.UserPattern, "%s", "{user}")}
	if strings.Count(n.pattern, "{user}") != 1 {
		return n, session.Invalid("user_pattern", "must contain {user} exactly once, got %q", c.UserPattern)
	}
	if c.BaseDN == "" {
		return n, session.Invalid("base_dn", "a distinguished name to search under is required")
	}
	if _, err := ldap.ParseDN(c.BaseDN); err != nil {
		return n, session.Invalid("base_dn", "%q is not a distinguished name: %v", c.BaseDN, err)
	}
	n.isDN = strings.Contains(n.pattern, "=")
	if n.isDN {
		if _, err := ldap.ParseDN(strings.ReplaceAll(n.pattern, "{user}", "x")); err != nil {
			return n, session.Invalid("user_pattern", "%q is not a distinguished name: %v", c.UserPattern, err)
		}
	}
	switch c.Kind {
	case OpenLDAP:
		first := leadingRDNPattern.FindStringSubmatch(n.pattern)
		if first == nil {
			return n, session.Invalid(
				"user_pattern",
				"must begin with an attribute that is the user's name, such as uid={user},ou=users,dc=example,dc=org; got %q",
				c.UserPattern,
			)
		}
		n.attribute = first[1]
	case Microsoft:
		domain, err := username.Fold(c.Domain)
		if err != nil || len([]rune(domain)) > maxDomainRunes || strings.ContainsAny(domain, forbiddenInAccounts) {
			return n, session.Invalid(
				"domain",
				"must be the name before the backslash in users' logins, of at most %d characters",
				maxDomainRunes,
			)
		}
		n.attribute, n.domain = "sAMAccountName", domain
		n.byAccount = n.pattern == accountPattern
		n.pattern = strings.ReplaceAll(n.pattern, "{domain}", c.Domain)
	default:
		return n, session.Invalid("kind", "%q is not a kind of directory: use %s or %s", c.Kind, OpenLDAP, Microsoft)
	}
	return n, nil
}

// mapUser returns the user's directory identity, or ErrRejected if the name cannot exist there.
func (n directoryNameMapper) mapUser(user string) (directoryUser, error) {
	login := user
	if n.kind == Microsoft {
		domain, account, found := strings.Cut(user, `\`)
		if !found || domain != n.domain {
			return directoryUser{}, ErrRejected
		}
		if account == "" || len([]rune(account)) > maxAccountRunes || strings.ContainsAny(account, forbiddenInAccounts) {
			return directoryUser{}, ErrRejected
		}
		login = account
	}
	name := login
	if n.isDN {
		name = ldap.EscapeDN(login)
	}
	return directoryUser{bind: strings.Replace(n.pattern, "{user}", name, 1), login: login}, nil
}

// canonicalLogin returns the login name as the directory spells it. A directory treats more spellings as equal than the
// cluster does (full-width letters, repeated spaces, accents). Each would be a separate user here, with its own limits
// and unaffected by disabling the original. Only the directory's own spelling is therefore accepted, ignoring case.
func (n directoryNameMapper) canonicalLogin(who directoryUser, e *ldap.Entry) (string, error) {
	for _, value := range e.GetEqualFoldAttributeValues(n.attribute) {
		if folded, err := username.Fold(value); err == nil && folded == who.login {
			return value, nil
		}
	}
	if len(e.GetEqualFoldAttributeValues(n.attribute)) == 0 {
		return "", fmt.Errorf(
			"a user may not read the attribute %s of its own entry: allow that in the directory",
			n.attribute,
		)
	}
	return "", ErrRejected
}
