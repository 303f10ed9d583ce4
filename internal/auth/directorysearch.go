package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// maxGroups limits the groups of one user. Exceeding it is an error, because truncation could drop the group that
// matters.
const maxGroups = 1000

func errTooManyGroups() error {
	return &session.Error{Code: session.CodeTooLarge, Field: "groups", Err: errIncompleteLookup,
		Message: fmt.Sprintf("the user is in more than %d directory groups; remove it from some", maxGroups)}
}

// entryAttributes returns the attributes to read from a user's entry.
func (d *Directory) entryAttributes() []string {
	if d.config.EmailAttribute == "" {
		return []string{d.names.attribute}
	}
	return []string{d.names.attribute, d.config.EmailAttribute}
}

func (d *Directory) readOpenLDAPEntry(c *ldap.Conn, who directoryUser, further []string) (*ldap.Entry, error) {
	return d.searchOne(c, &ldap.SearchRequest{
		BaseDN: who.bind, Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)",
		Attributes: append(d.entryAttributes(), further...),
	})
}

// readOpenLDAPGroups checks that entry is the user's, and finds the groups that list it.
func (d *Directory) readOpenLDAPGroups(c *ldap.Conn, who directoryUser, entry *ldap.Entry) ([]directoryGroup, error) {
	login, err := d.names.canonicalLogin(who, entry)
	if err != nil || !d.rules.needsGroups() {
		return nil, err
	}
	dn := ldap.EscapeFilter(entry.DN)
	filter := fmt.Sprintf("(|(memberUid=%s)(member=%s)(uniqueMember=%s))", ldap.EscapeFilter(login), dn, dn)
	names, err := d.searchGroups(c, who, filter)
	if err != nil {
		return nil, fmt.Errorf("search the user's groups: %w", err)
	}
	return parseGroups(names)
}

// matchingRuleInChain is Active Directory's LDAP_MATCHING_RULE_IN_CHAIN, which follows nested membership.
const matchingRuleInChain = "1.2.840.113556.1.4.1941"

func (d *Directory) readActiveDirectoryEntry(c *ldap.Conn, who directoryUser, further []string) (*ldap.Entry, error) {
	return d.searchOne(c, &ldap.SearchRequest{
		BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, SizeLimit: 2,
		Filter:     fmt.Sprintf("(%s=%s)", d.names.attribute, ldap.EscapeFilter(who.login)),
		Attributes: slices.Concat(d.entryAttributes(), further, []string{"memberOf"}),
	})
}

// readActiveDirectoryGroups checks that entry is the user's, and returns the groups that it lists. Active Directory
// omits the primary group.
func (d *Directory) readActiveDirectoryGroups(
	c *ldap.Conn, who directoryUser, entry *ldap.Entry,
) ([]directoryGroup, error) {
	if _, err := d.names.canonicalLogin(who, entry); err != nil {
		return nil, err
	}
	names := entry.GetEqualFoldAttributeValues("memberOf")
	if len(names) > maxGroups {
		return nil, errTooManyGroups()
	}
	if d.config.NestedGroups && d.rules.needsGroups() {
		filter := fmt.Sprintf("(member:%s:=%s)", matchingRuleInChain, ldap.EscapeFilter(entry.DN))
		nested, err := d.searchGroups(c, who, filter)
		if err != nil {
			return nil, fmt.Errorf("search the user's nested groups: %w", err)
		}
		names = append(names, nested...)
	}
	return parseGroups(names)
}

// searchGroups returns the distinguished names of the groups that match filter.
func (d *Directory) searchGroups(c *ldap.Conn, who directoryUser, filter string) (names []string, err error) {
	found, err := d.search(c, &ldap.SearchRequest{
		BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, SizeLimit: maxGroups, Filter: filter,
		Attributes: []string{"1.1"}, // no attributes: RFC 4511 4.5.1.8
		Controls:   who.controls,
	})
	// A lower limit of the server may be a wrong setting, which must not log out all users.
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded) && len(found) >= maxGroups {
		return nil, errTooManyGroups()
	}
	if err != nil {
		return nil, err
	}
	for _, e := range found {
		names = append(names, e.DN)
	}
	return names, nil
}

func parseGroups(names []string) ([]directoryGroup, error) {
	groups := make([]directoryGroup, 0, len(names))
	for _, name := range names {
		g, err := parseGroup(name)
		if err != nil {
			return nil, err
		}
		groups = append(groups, g)
	}
	return groups, nil
}

// checkBindMatchesEntry checks that the bind authenticated entry. A bind name that is not derived from the account name
// may belong to another user: a user whose principal name or DN matches another user's account name could otherwise log
// in as that user.
func (d *Directory) checkBindMatchesEntry(c *ldap.Conn, who directoryUser, entry *ldap.Entry) error {
	switch {
	case d.names.byAccount:
		return nil
	case d.names.isDN:
		bound, err := ldap.ParseDN(who.bind)
		found, parseErr := ldap.ParseDN(entry.DN)
		if err != nil || parseErr != nil {
			return fmt.Errorf("compare the user's entry with the one that is bound: %w", errors.Join(err, parseErr))
		}
		if !bound.EqualFold(found) {
			return ErrRejected
		}
		return nil
	}
	whoami, err := c.WhoAmI(nil) // RFC 4532; Active Directory returns u:DOMAIN\account
	if err != nil {
		return fmt.Errorf("query the bound identity: %w", err)
	}
	account, named := strings.CutPrefix(whoami.AuthzID, "u:")
	if !named || !strings.Contains(account, `\`) {
		return errNoAccountName
	}
	if folded, err := username.Fold(account); err != nil || folded != d.names.domain+`\`+who.login {
		return ErrRejected
	}
	return nil
}

var errNoAccountName = errors.New("the directory does not report which account is bound: use the default user_pattern")

var errNotOneEntry = errors.New(
	"the search under base_dn did not return exactly one entry for the user: check base_dn, and that users may read " +
		"their own entries",
)

var errNoEntry = fmt.Errorf("no entry: %w", errNotOneEntry)

// searchOne runs a search that must return exactly one entry.
func (d *Directory) searchOne(c *ldap.Conn, r *ldap.SearchRequest) (*ldap.Entry, error) {
	found, err := d.search(c, r)
	switch {
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject), err == nil && len(found) == 0:
		return nil, errNoEntry
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded), err == nil && len(found) > 1:
		return nil, errNotOneEntry
	case err != nil:
		return nil, fmt.Errorf("read the user's entry: %w", err)
	}
	return found[0], nil
}

// search also returns the entries that preceded an error.
func (d *Directory) search(c *ldap.Conn, r *ldap.SearchRequest) ([]*ldap.Entry, error) {
	r.DerefAliases, r.TimeLimit = ldap.NeverDerefAliases, int((d.config.Timeout+time.Second-1)/time.Second)
	result, err := c.Search(r)
	if result == nil {
		return nil, err
	}
	return result.Entries, err
}
