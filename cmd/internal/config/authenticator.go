package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

func (l *loader) authenticatorSettings() []Setting {
	hashing := &l.config.Hashing.Params
	return slices.Concat([]Setting{
		{Key: "authenticator.order", Default: "local", value: stringListParser().bindTo(&l.authenticators),
			Help: "Authenticators that verify passwords: `local` (the cluster's users; always first), " +
				"`openldap`, `microsoft` (or `ldap`). Must be the same on all nodes."},
		// The lower bound of 7 MiB is the minimum in OWASP's Password Storage Cheat Sheet, which pairs it with five
		// iterations.
		{Key: "authenticator.local.argon2_memory_kib", Default: fmt.Sprint(hashing.MemoryKiB),
			value: bindUint32(intRangeParser(7<<10, 1<<20), &hashing.MemoryKiB),
			Help: "Memory cost of a new password hash, in KiB. More makes offline guessing and each login more expensive. " +
				"Weaker hashes are upgraded at the next login."},
		{Key: "authenticator.local.argon2_iterations", Default: fmt.Sprint(hashing.Iterations),
			value: bindUint32(intRangeParser(1, 64), &hashing.Iterations),
			Help:  "Time cost of a new password hash: the number of passes over that memory."},

		{Key: "authenticator.openldap.user_pattern", value: stringParser().bindTo(&l.openldap.UserPattern),
			Help: "DN of a user's entry, with `{user}` (or `%s`) for the user name: " +
				"`uid={user},ou=users,dc=example,dc=org`. Required."},
		{Key: "authenticator.openldap.base_dn", value: stringParser().bindTo(&l.openldap.BaseDN),
			Help: "Base DN of the search for groups by `memberUid`, `member` and `uniqueMember`. Required."},
	}, commonLDAPSettings(&l.openldap), []Setting{
		{Key: "authenticator.microsoft.domain", value: stringParser().bindTo(&l.microsoft.Domain),
			Help: "NetBIOS name of the domain: users bind as `DOMAIN\\user`. Required."},
		{Key: "authenticator.microsoft.user_pattern", Default: `{domain}\{user}`,
			value: stringParser().bindTo(&l.microsoft.UserPattern),
			Help:  "Name to bind with. `{user}@example.org` also works if the servers confirm the account (RFC 4532)."},
		{Key: "authenticator.microsoft.base_dn", value: stringParser().bindTo(&l.microsoft.BaseDN),
			Help: "Base DN of the search for the user by `sAMAccountName`; `memberOf` lists the groups. Required."},
		{Key: "authenticator.microsoft.nested_groups", Default: "false",
			value: boolParser().bindTo(&l.microsoft.NestedGroups),
			Help:  "Include nested groups under `base_dn`, at any depth. Costs one more search per login."},
	}, commonLDAPSettings(&l.microsoft))
}

func ldapSettingKeyPrefix(d *auth.DirectoryConfig) string {
	return "authenticator." + string(d.Kind) + "."
}

// commonLDAPSettings returns the settings common to all kinds of LDAP directory.
func commonLDAPSettings(d *auth.DirectoryConfig) []Setting {
	section := ldapSettingKeyPrefix(d)
	policies := groupMappingParser("POLICY", func(group, policy string) auth.GroupPolicy {
		return auth.GroupPolicy{Group: group, Policy: policy}
	})
	roles := groupMappingParser("ROLE", func(group, role string) auth.GroupRole {
		return auth.GroupRole{Group: group, Role: session.Role(role)}
	})
	setSearchPassword := func(content string) error {
		d.SearchPassword = strings.TrimRight(content, "\r\n")
		return nil
	}
	return []Setting{
		{Key: section + "servers", value: stringListParser().bindTo(&d.Servers),
			Help: "Directory servers, in failover order: `ldaps://HOST`, or `ldap://HOST` with StartTLS. Required."},
		{Key: section + "ca_file", value: bindCAFile(&d.TLS.RootCAs),
			Help: "PEM certificates of the CAs that sign the servers' certificates. Default: the system's CAs."},
		{Key: section + "insecure", Default: "false", value: boolParser().bindTo(&d.Insecure),
			Help: "Use `ldap://` without StartTLS, which sends passwords in plaintext."},
		{Key: section + "allowed_groups", value: stringListParser().bindTo(&d.AllowedGroups),
			Help: "Only members of these groups may log in. Give each group's common name, or its DN (only in the file, " +
				"because a DN contains commas); `*` for all users. Required."},
		{Key: section + "group_policies", value: policies.bindTo(&d.GroupPolicies),
			Help: "`GROUP=POLICY`: the policies that a group's members may use. The first match is the user's default."},
		{Key: section + "group_roles", value: roles.bindTo(&d.GroupRoles),
			Help: "`GROUP=ROLE`: the [role](security.md#roles) of a group's members who have no local account. " +
				"Default: `user`."},
		{Key: section + "site_groups", value: stringListParser().bindTo(&d.SiteGroups),
			Help: "Groups that [protected sites](protect-a-site.md#groups) can require and see, by common name or DN; `*` " +
				"for all. Default: none."},
		{Key: section + "search_dn", value: stringParser().bindTo(&d.SearchDN),
			Help: "Bind name of an account that may read users and groups, for [rechecks](#rechecks). Default: none."},
		{Key: section + "search_password_file", SecretFile: true, requires: section + "search_dn",
			value: bindFileContent(maxPasswordFile, setSearchPassword),
			Help:  "File with the password of `search_dn`. It is read at startup."},
		{Key: section + "recheck_interval", Default: "5m", requires: section + "search_dn",
			value: durationRangeParser(time.Second, 12*time.Hour).bindTo(&d.RecheckInterval),
			Help:  "How often a user with sessions is rechecked. Each recheck costs a bind, up to two searches and a write."},
		{Key: section + "confirmation_lifetime", Default: formatDuration(auth.DefaultConfirmationLifetime),
			value: durationRangeParser(time.Minute, 24*time.Hour).bindTo(&d.ConfirmationLifetime),
			Help:  "How long a session lasts after the directory last confirmed its user, by a password or a recheck."},
		{Key: section + "email_attribute", value: stringParser().bindTo(&d.EmailAttribute),
			Help: "Attribute with the user's e-mail address, usually `mail`. Default: no address is read."},
		{Key: section + "timeout", Default: "3s",
			value: durationRangeParser(100*time.Millisecond, time.Minute).bindTo(&d.Timeout),
			Help:  "Total time that one login may wait for the directory. Must be less than `limits.request_timeout`."},
		{Key: section + "max_connections", Default: "8", value: intRangeParser(1, 1000).bindTo(&d.MaxConnections),
			Help: "Size of the connection pool, and so the maximum number of concurrent logins. " +
				"Clients on networks without an earlier login get three quarters of them."},
	}
}

// groupMappingParser accepts a list of GROUP=VALUE. It splits at the last equals sign, because a DN contains
// others.
func groupMappingParser[T any](placeholder string, newMapping func(group, value string) T) valueParser[[]T] {
	return listParser(func(s string) (zero T, _ error) {
		i := strings.LastIndexByte(s, '=')
		if i < 1 {
			return zero, valueError{"GROUP=" + placeholder + " is needed here,", s}
		}
		return newMapping(strings.TrimSpace(s[:i]), strings.TrimSpace(s[i+1:])), nil
	})
}

// validateAuthenticators fills Config.Directories in the order of authenticator.order.
func (l *loader) validateAuthenticators() {
	if len(l.authenticators) == 0 || l.authenticators[0] != "local" {
		l.addProblem("authenticator.order",
			"local must come first: an account with a local password is authenticated only by it")
		return
	}
	byName := map[string]*auth.DirectoryConfig{"openldap": &l.openldap, "microsoft": &l.microsoft, "ldap": &l.microsoft}
	var used []*auth.DirectoryConfig
	for _, name := range l.authenticators[1:] {
		switch d := byName[name]; {
		case d == nil:
			l.addProblem("authenticator.order", "use local, openldap or microsoft, got %s", describeValue(name))
		case slices.Contains(used, d):
			l.addProblem("authenticator.order", "%s is named twice", d.Kind)
		default:
			used = append(used, d)
			l.validateAndAddLDAPDirectory(d)
		}
	}
	for _, d := range []*auth.DirectoryConfig{&l.openldap, &l.microsoft} {
		if len(d.Servers) > 0 && !slices.Contains(used, d) {
			l.addProblem(ldapSettingKeyPrefix(d)+"servers", "has no effect while %s is not in authenticator.order", d.Kind)
		}
	}
}

func (l *loader) validateAndAddLDAPDirectory(d *auth.DirectoryConfig) {
	if limit := l.config.RequestTimeout; d.Timeout >= limit {
		l.addProblem(ldapSettingKeyPrefix(d)+"timeout",
			"%v must be below limits.request_timeout (%v), or requests time out first", d.Timeout, limit)
	}
	_, err := auth.NewDirectory(*d) // validates without connecting
	l.addFieldError(ldapSettingKeyPrefix(d), err)
	l.config.Directories = append(l.config.Directories, *d)
}
