package auth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/session"
)

// DirectoryKind is the type of a directory. It determines how a user name maps to an entry and where groups are found.
type DirectoryKind string

const (
	// OpenLDAP names the user's entry by a pattern. Groups are entries that list their members.
	OpenLDAP DirectoryKind = "openldap"
	// Microsoft is Active Directory. Users log in as DOMAIN\user, and their entries list their groups.
	Microsoft DirectoryKind = "microsoft"
)

// DirectoryConfig describes an LDAP directory. NewDirectory copies it.
type DirectoryConfig struct {
	Kind DirectoryKind
	// Servers are replicas of the directory, tried in order until one responds: ldaps://HOST[:636], or ldap://HOST[:389],
	// which is upgraded with StartTLS before any other operation.
	Servers []string
	// TLS verifies the servers. ServerName is set for each. Default: the system's root CAs.
	TLS *tls.Config
	// Insecure disables StartTLS for ldap://, so passwords are sent in plaintext.
	Insecure bool

	// UserPattern is the DN of the user's entry, with {user} or %s as the placeholder:
	// uid={user},ou=users,dc=example,dc=org. With Microsoft it may be any bind name that the servers accept, such as
	// {user}@example.org; the default is {domain}\{user}. In every case, the bound entry must be that of the account.
	UserPattern string
	// BaseDN is where groups (OpenLDAP) or users (Microsoft) are searched.
	BaseDN string
	// Domain (Microsoft) is the users' domain, as written before the backslash.
	Domain string

	// NestedGroups (Microsoft) also includes the groups under BaseDN that contain the user's groups, at any depth. It adds
	// one comparatively expensive search to each login.
	NestedGroups bool

	// AllowedGroups are the groups whose members may log in; AllGroups admits every user. Required.
	AllowedGroups []string
	// GroupPolicies maps groups to policies. The first match is the default.
	GroupPolicies []GroupPolicy

	// GroupRoles maps groups to roles.
	GroupRoles []GroupRole

	// SiteGroups selects the groups whose common names are stored in a member's sessions; AllGroups selects all. Default:
	// none.
	SiteGroups []string
	// EmailAttribute is the attribute of the user's entry that holds the e-mail address. Default: none is read.
	EmailAttribute string

	// ConfirmationLifetime is how long a session lasts after the last password or successful recheck. Default 8 h.
	ConfirmationLifetime time.Duration
	// SearchDN and SearchPassword are an account that may read the users and their groups. Default: none, so users are
	// not rechecked.
	SearchDN, SearchPassword string
	// RecheckInterval is how often that account rechecks a user who has sessions. Default 5 min.
	RecheckInterval time.Duration

	// Timeout limits one login across all servers: queueing, connecting, binding and searching. Default 3 s.
	Timeout time.Duration
	// MaxConnections limits open connections, and thus concurrent logins; others wait. As many are kept idle. Default 8.
	MaxConnections int

	// Logger receives warnings; default slog.Default().
	Logger *slog.Logger
	// Dial connects; default (&net.Dialer{}).DialContext.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// retryAfter is the retry delay suggested to a client when a directory is unavailable.
const retryAfter = time.Second

// Directory authenticates logins by binding to an LDAP directory as the user. It stores no user's password, and
// needs a search account only for rechecks.
type Directory struct {
	config DirectoryConfig
	names  directoryNameMapper
	rules  groupPermissionRules
	pool   *connPool

	warnings loglimit.Limiter
}

var _ Authenticator = (*Directory)(nil)

// NewDirectory returns a Directory, which connects on the first login. Errors: session.CodeInvalid, with the
// configuration field in snake case.
func NewDirectory(c DirectoryConfig) (*Directory, error) {
	if c.Timeout <= 0 || c.MaxConnections <= 0 {
		return nil, session.Invalid("timeout", "a directory needs a timeout and a number of connections")
	}
	if c.NestedGroups && c.Kind != Microsoft {
		return nil, session.Invalid("nested_groups", "only Active Directory resolves nested groups")
	}
	if (c.SearchDN == "") != (c.SearchPassword == "") { // a bind without a password is anonymous
		return nil, session.Invalid("search_password_file", "must be set together with search_dn, and not be empty")
	}
	if c.SearchDN != "" && c.RecheckInterval > c.ConfirmationLifetime/2 {
		return nil, session.Invalid("recheck_interval", "must be at most half of confirmation_lifetime")
	}
	names, err := newDirectoryNameMapper(c)
	if err != nil {
		return nil, err
	}
	rules, err := newGroupPermissionRules(c)
	if err != nil {
		return nil, err
	}
	servers, err := parseServers(c)
	if err != nil {
		return nil, err
	}
	pool, err := newConnPool(c, servers)
	if err != nil {
		return nil, session.Invalid("max_connections", "%v", err)
	}
	c.Logger = cmp.Or(c.Logger, slog.Default())
	return &Directory{config: c, names: names, rules: rules, pool: pool}, nil
}

// parseServers reads the servers' addresses.
func parseServers(c DirectoryConfig) ([]ldapServer, error) {
	if len(c.Servers) == 0 {
		return nil, session.Invalid("servers", "a directory needs at least one server, such as ldaps://ldap.example.org")
	}
	var all []ldapServer
	for _, text := range c.Servers {
		u, err := url.Parse(text)
		if err != nil || !isServerURL(u) {
			return nil, session.Invalid(
				"servers",
				"%q is not a directory server URL: use ldaps://HOST or ldap://HOST, with a port if it is not 636 or 389",
				text,
			)
		}
		s := ldapServer{
			host: u.Hostname(), port: u.Port(), tls: u.Scheme == "ldaps", startTLS: u.Scheme == "ldap" && !c.Insecure,
		}
		if s.port == "" {
			s.port = "389"
			if s.tls {
				s.port = "636"
			}
		}
		all = append(all, s)
	}
	return all, nil
}

// isServerURL reports whether u consists of an LDAP scheme, a host and an optional port.
func isServerURL(u *url.URL) bool {
	if u.Scheme != "ldap" && u.Scheme != "ldaps" {
		return false
	}
	hasPath := u.Path != "" && u.Path != "/"
	return u.Hostname() != "" && u.User == nil && !hasPath && u.RawQuery == ""
}

// Name implements Authenticator.
func (d *Directory) Name() string { return string(d.config.Kind) }

// Domain implements DomainOwner.
func (d *Directory) Domain() string { return d.names.domain }

// MaxConcurrency implements Authenticator.
func (d *Directory) MaxConcurrency() int { return d.config.MaxConnections }

// GrantsRoles implements Authenticator.
func (d *Directory) GrantsRoles() bool {
	return slices.ContainsFunc(d.config.GroupRoles, func(r GroupRole) bool { return r.Role != session.RoleUser })
}

// Close implements Authenticator. It waits for the logins in progress, at most DirectoryConfig.Timeout.
func (d *Directory) Close() { d.pool.slots.Close() }

// Authenticate implements Authenticator.
func (d *Directory) Authenticate(ctx context.Context, user, password string) (GrantedPermissions, error) {
	return d.lookUp(ctx, user, func(c *ldap.Conn, who directoryUser) (directoryEntry, error) {
		return d.bindAndSearch(c, who, password)
	})
}

// entryReader reads what a directory knows about a user. It must bind first, because connections are shared.
type entryReader func(*ldap.Conn, directoryUser) (directoryEntry, error)

// lookUp returns the permissions for the entry that read finds.
func (d *Directory) lookUp(ctx context.Context, user string, read entryReader) (GrantedPermissions, error) {
	who, err := d.names.mapUser(user)
	if err != nil {
		return GrantedPermissions{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, d.config.Timeout)
	defer cancel()
	found, err := d.readFromPool(ctx, who, read)
	if errors.Is(err, errResponsesTooLarge) && d.config.Kind == OpenLDAP {
		found, err = d.readWithoutReferrals(ctx, who, read)
	}
	if err != nil {
		return GrantedPermissions{}, err
	}
	granted, err := d.rules.grantFor(found.groups)
	if err != nil {
		return GrantedPermissions{}, err
	}
	granted.ValidFor, granted.RecheckIn = d.config.ConfirmationLifetime, d.RecheckInterval()
	granted.Info, err = d.userInfo(user, found)
	return granted, err
}

// userInfo returns the values that sites see. If AllGroups selects too many groups, it keeps those that the settings
// name. Otherwise any user who may create groups could lock out another. Errors: session.CodeTooLarge.
func (d *Directory) userInfo(user string, found directoryEntry) (session.UserInfo, error) {
	info, err := contract.ExternalUserInfo(found.email, d.rules.siteGroupNames(found.groups))
	if err == nil || !slices.Contains(d.config.SiteGroups, AllGroups) {
		return info, err
	}
	d.warnings.Log(d.config.Logger, slog.LevelWarn, "site groups", "a user has too many groups, so sites see only those "+
		"that the directory's settings name; add the groups that they need to site_groups",
		slog.String("directory", d.Name()), slog.String("user", user))
	return contract.ExternalUserInfo(found.email, d.rules.siteGroupNames(d.rules.listedGroups(found.groups)))
}

func (d *Directory) readFromPool(ctx context.Context, who directoryUser, read entryReader) (directoryEntry, error) {
	var found directoryEntry
	err := d.pool.withConn(ctx, func(c *ldap.Conn) (err error) {
		found, err = read(c, who)
		return err
	})
	return found, err
}

// controlDomainScope suppresses referrals (LDAP_SERVER_DOMAIN_SCOPE_OID of MS-ADTS). OpenLDAP supports it, too.
const controlDomainScope = "1.2.840.113556.1.4.1339"

// readWithoutReferrals repeats a lookup that was too large. A search returns all referrals in its scope, whatever its
// filter (RFC 3296, 5.4), so one large referral would lock out all users. The first lookup permits them, because the
// server may follow them to further groups.
func (d *Directory) readWithoutReferrals(
	ctx context.Context, who directoryUser, read entryReader,
) (directoryEntry, error) {
	who.controls = []ldap.Control{ldap.NewControlString(controlDomainScope, false, "")}
	found, err := d.readFromPool(ctx, who, read)
	if err != nil && !errors.Is(err, ErrRejected) { // no outage, which a user with a large entry could feign
		return directoryEntry{}, errLookupTooLarge()
	}
	return found, err
}

// bindAndSearch binds as the user, which verifies the password, and then reads the user's groups with the user's
// rights.
func (d *Directory) bindAndSearch(c *ldap.Conn, who directoryUser, password string) (directoryEntry, error) {
	if err := c.Bind(who.bind, password); err != nil {
		return directoryEntry{}, classifyBindError(err)
	}
	entry, err := d.readEntry(c, who)
	if err != nil {
		return directoryEntry{}, err
	}
	if d.config.Kind == Microsoft {
		if err := d.checkBindMatchesEntry(c, who, entry); err != nil {
			return directoryEntry{}, err
		}
	}
	return d.readGroups(c, who, entry)
}

// readEntry reads the user's entry, with any further attributes.
func (d *Directory) readEntry(c *ldap.Conn, who directoryUser, further ...string) (*ldap.Entry, error) {
	if d.config.Kind == Microsoft {
		return d.readActiveDirectoryEntry(c, who, further)
	}
	return d.readOpenLDAPEntry(c, who, further)
}

// readGroups checks that entry has the user's name, and reads its groups.
func (d *Directory) readGroups(c *ldap.Conn, who directoryUser, entry *ldap.Entry) (directoryEntry, error) {
	read := d.readOpenLDAPGroups
	if d.config.Kind == Microsoft {
		read = d.readActiveDirectoryGroups
	}
	groups, err := read(c, who, entry)
	return directoryEntry{email: entry.GetEqualFoldAttributeValue(d.config.EmailAttribute), groups: groups}, err
}

// directoryEntry is what a login reads about its user.
type directoryEntry struct {
	email  string
	groups []directoryGroup
}

// classifyBindError distinguishes a rejected user from a directory failure. Directories differ in the codes they return
// for a wrong password, an unknown user or a locked one.
func classifyBindError(err error) error {
	if ldap.IsErrorAnyOf(
		err,
		ldap.LDAPResultInvalidCredentials,
		ldap.LDAPResultNoSuchObject,
		ldap.LDAPResultInvalidDNSyntax,
		ldap.LDAPResultInappropriateAuthentication,
		ldap.LDAPResultConstraintViolation,
		ldap.LDAPResultInsufficientAccessRights,
		ldap.LDAPResultUnwillingToPerform,
	) {
		return ErrRejected
	}
	return fmt.Errorf("bind as the user: %w", err)
}
