package auth

import (
	"fmt"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// AllGroups in DirectoryConfig.SiteGroups selects every group of a user.
const AllGroups = "*"

// GroupPolicy lets the members of a group log in under a policy.
type GroupPolicy struct {
	Group  string // a common name, or a whole distinguished name
	Policy string
}

// GroupRole gives the members of a group a role, if they have no account.
type GroupRole struct {
	Group string // as in GroupPolicy
	Role  session.Role
}

// directoryGroup is an LDAP group that a user belongs to.
type directoryGroup struct {
	name string // common name
	dn   *ldap.DN
}

// parseGroup parses a group's distinguished name. The common name is the value of its first RDN.
func parseGroup(dn string) (directoryGroup, error) {
	parsed, err := ldap.ParseDN(dn)
	if err != nil {
		return directoryGroup{}, fmt.Errorf("parse a group's name: %w", err)
	}
	if len(parsed.RDNs) == 0 || len(parsed.RDNs[0].Attributes) == 0 {
		return directoryGroup{}, fmt.Errorf("parse a group's name: it is empty")
	}
	return directoryGroup{name: parsed.RDNs[0].Attributes[0].Value, dn: parsed}, nil
}

// groupName is a group as written in the settings.
type groupName struct {
	name string   // set for a common name
	dn   *ldap.DN // set for a distinguished name
}

func parseGroupName(field, text string) (groupName, error) {
	if text == "" {
		return groupName{}, session.Invalid(field, "a group's name is empty")
	}
	if !strings.Contains(text, "=") {
		return groupName{name: text}, nil
	}
	dn, err := ldap.ParseDN(text)
	if err != nil {
		return groupName{}, session.Invalid(field, "the group %q is not a distinguished name: %v", text, err)
	}
	return groupName{dn: dn}, nil
}

func (n groupName) matches(g directoryGroup) bool {
	if n.dn != nil {
		return n.dn.EqualFold(g.dn)
	}
	return strings.EqualFold(n.name, g.name)
}

func (n groupName) matchesAny(groups []directoryGroup) bool {
	return slices.ContainsFunc(groups, n.matches)
}

// groupPermissionRules map a user's groups to permissions.
type groupPermissionRules struct {
	allowsAll bool
	allowed   []groupName
	policies  []groupToPolicyRule
	roles     []groupToRoleRule
	sites     []groupName // DirectoryConfig.SiteGroups
}

type groupToPolicyRule struct {
	group  groupName
	policy string
}

type groupToRoleRule struct {
	group groupName
	role  session.Role
}

func newGroupPermissionRules(c DirectoryConfig) (groupPermissionRules, error) {
	var rules groupPermissionRules
	if len(c.AllowedGroups) == 0 {
		return rules, session.Invalid("allowed_groups", "is required: list the groups that may log in, or %q for all users",
			AllGroups)
	}
	rules.allowsAll = slices.Contains(c.AllowedGroups, AllGroups)
	if rules.allowsAll && len(c.AllowedGroups) > 1 {
		return rules, session.Invalid("allowed_groups", "%q admits all users, so list no group beside it", AllGroups)
	}
	for _, text := range c.AllowedGroups {
		name, err := parseGroupName("allowed_groups", text)
		if err != nil {
			return rules, err
		}
		rules.allowed = append(rules.allowed, name)
	}
	for _, p := range c.GroupPolicies {
		name, err := parseGroupName("group_policies", p.Group)
		if err != nil {
			return rules, err
		}
		if err := contract.ValidatePolicyName(p.Policy); err != nil {
			return rules, session.Invalid("group_policies", "%q is not a valid policy name", p.Policy)
		}
		rules.policies = append(rules.policies, groupToPolicyRule{name, p.Policy})
	}
	for _, r := range c.GroupRoles {
		name, err := parseGroupName("group_roles", r.Group)
		if err != nil {
			return rules, err
		}
		if !slices.Contains(contract.Roles(), r.Role) {
			return rules, session.Invalid("group_roles", "%q is not a role: use %s", r.Role, contract.RoleNames)
		}
		rules.roles = append(rules.roles, groupToRoleRule{name, r.Role})
	}
	for _, text := range c.SiteGroups {
		name, err := parseGroupName("site_groups", text)
		if err != nil {
			return rules, err
		}
		rules.sites = append(rules.sites, name)
	}
	return rules, nil
}

// needsGroups reports whether any rule depends on the user's groups.
func (r groupPermissionRules) needsGroups() bool {
	return !r.allowsAll || len(r.policies)+len(r.roles)+len(r.sites) > 0
}

// siteGroupNames returns the common names of the groups that DirectoryConfig.SiteGroups selects.
func (r groupPermissionRules) siteGroupNames(groups []directoryGroup) (names []string) {
	for _, g := range groups {
		if slices.ContainsFunc(r.sites, func(n groupName) bool { return n.name == AllGroups || n.matches(g) }) {
			names = append(names, g.name)
		}
	}
	return names
}

// listedGroups returns the groups that any rule names.
func (r groupPermissionRules) listedGroups(groups []directoryGroup) (listed []directoryGroup) {
	names := slices.Concat(r.allowed, r.sites)
	for _, rule := range r.policies {
		names = append(names, rule.group)
	}
	for _, rule := range r.roles {
		names = append(names, rule.group)
	}
	for _, g := range groups {
		if slices.ContainsFunc(names, func(n groupName) bool { return n.matches(g) }) {
			listed = append(listed, g)
		}
	}
	return listed
}

// grantFor returns the grant for a member of groups, or ErrNotAllowed.
func (r groupPermissionRules) grantFor(groups []directoryGroup) (GrantedPermissions, error) {
	in := func(n groupName) bool { return n.matchesAny(groups) }
	if !r.allowsAll && !slices.ContainsFunc(r.allowed, in) {
		return GrantedPermissions{}, ErrNotAllowed
	}
	var g GrantedPermissions
	for _, rule := range r.policies {
		if in(rule.group) && !slices.Contains(g.Policies, rule.policy) {
			g.Policies = append(g.Policies, rule.policy)
		}
	}
	for _, rule := range r.roles {
		if in(rule.group) && !slices.Contains(g.Roles, rule.role) {
			g.Roles = append(g.Roles, rule.role)
		}
	}
	slices.Sort(g.Roles)
	return g, nil
}
