package auth

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// Rechecker is an Authenticator that can confirm a user without the password.
type Rechecker interface {
	Authenticator
	// RecheckInterval returns how often users are rechecked; 0 = never, and Recheck must not be called.
	RecheckInterval() time.Duration
	// Recheck returns what Authenticate would grant now. It returns ErrRejected if the user is unknown or disabled, and
	// ErrNotAllowed, which wraps session.CodeTooLarge if the user's entry or groups are too large to read. Any other
	// error means that the outcome is unknown.
	Recheck(ctx context.Context, user string) (GrantedPermissions, error)
}

var _ Rechecker = (*Directory)(nil)

// RecheckInterval implements Rechecker.
func (d *Directory) RecheckInterval() time.Duration {
	if d.config.SearchDN == "" {
		return 0
	}
	return d.config.RecheckInterval
}

// Recheck implements Rechecker.
func (d *Directory) Recheck(ctx context.Context, user string) (GrantedPermissions, error) {
	granted, err := d.lookUp(ctx, user, d.searchWithAccount)
	if errors.Is(err, errIncompleteLookup) {
		// With an unknown outcome, a user who enlarges its own entry would keep its sessions after it is disabled.
		return GrantedPermissions{}, fmt.Errorf("%w: %w", ErrNotAllowed, err)
	}
	return granted, err
}

// searchWithAccount reads a user's entry and groups with the rights of the search account.
func (d *Directory) searchWithAccount(c *ldap.Conn, who directoryUser) (directoryEntry, error) {
	if err := c.Bind(d.config.SearchDN, d.config.SearchPassword); err != nil {
		return directoryEntry{}, fmt.Errorf("bind as search_dn: %w", err)
	}
	entry, err := d.readEntry(c, who, statusAttributes()...)
	if errors.Is(err, errNoEntry) {
		return directoryEntry{}, d.explainMissingEntry(c, who)
	}
	if err != nil {
		return directoryEntry{}, err
	}
	if isDisabled(entry, time.Now()) {
		return directoryEntry{}, ErrRejected
	}
	return d.readGroups(c, who, entry)
}

// explainMissingEntry returns ErrRejected if the search account can read the entry's container. A directory reports
// what an account may not read as missing, so a wrong permission would otherwise log out all users.
func (d *Directory) explainMissingEntry(c *ldap.Conn, who directoryUser) error {
	container := d.config.BaseDN
	if dn, err := ldap.ParseDN(who.bind); err == nil && d.config.Kind == OpenLDAP {
		container = (&ldap.DN{RDNs: dn.RDNs[1:]}).String()
	}
	_, err := d.searchOne(c, &ldap.SearchRequest{
		BaseDN: container, Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)", Attributes: []string{"1.1"},
	})
	if errors.Is(err, errNoEntry) {
		return fmt.Errorf("search_dn may not read %s: allow that in the directory", container)
	}
	if err != nil {
		return err
	}
	return ErrRejected
}

// The attributes that mark an account as disabled.
const (
	attributeAccountControl = "userAccountControl"   // Active Directory
	attributeAccountExpires = "accountExpires"       // Active Directory
	attributeLockedTime     = "pwdAccountLockedTime" // OpenLDAP's password policy
	attributeAccountLock    = "nsAccountLock"        // 389 Directory Server and FreeIPA
)

func statusAttributes() []string {
	return []string{attributeAccountControl, attributeAccountExpires, attributeLockedTime, attributeAccountLock}
}

// isDisabled reports whether an admin has disabled an account, or it has expired. A lockout after wrong passwords does
// not count, or anybody could end a user's sessions.
func isDisabled(e *ldap.Entry, now time.Time) bool {
	const (
		accountDisable    = 0x2             // MS-ADTS 2.2.16
		lockedPermanently = "000001010000Z" // slapo-ppolicy(5)
		// accountExpires counts intervals of 100 ns since 1601; 0 = never (MS-ADA1 2.1).
		ticksPerSecond, unixEpochSeconds = 10_000_000, 11_644_473_600
	)
	control, _ := strconv.ParseInt(e.GetEqualFoldAttributeValue(attributeAccountControl), 10, 64)
	expires, _ := strconv.ParseInt(e.GetEqualFoldAttributeValue(attributeAccountExpires), 10, 64)
	hasExpired := expires > 0 && expires/ticksPerSecond-unixEpochSeconds <= now.Unix()
	return control&accountDisable != 0 || hasExpired ||
		e.GetEqualFoldAttributeValue(attributeLockedTime) == lockedPermanently ||
		strings.EqualFold(e.GetEqualFoldAttributeValue(attributeAccountLock), "true")
}
