package idp

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// profile is the part of a user's claims that the configuration uses. A zero field means that its claim is absent.
type profile struct {
	Name          string `json:"name,omitempty"` // Dialect.UserClaim
	DisplayName   string `json:"display_name,omitempty"`
	Email         string `json:"email,omitempty"`
	EmailVerified *bool  `json:"email_verified,omitempty"`
	Domain        string `json:"domain,omitempty"` // Dialect.DomainClaim
	// Groups omits those that neither the configuration nor sites need. It is not nil if the claim is an empty list.
	Groups  []string `json:"groups,omitzero"`
	Overage bool     `json:"overage,omitempty"` // the provider left out the groups, because there are too many
}

// profileOf extracts the profile from the claims of one source, which may be nil.
func (c *Client) profileOf(claims claimSet) profile {
	p := profile{
		Name: claims.text(c.login.UserClaim), DisplayName: claims.text("name"), Email: claims.text("email"),
		EmailVerified: claims.flag(c.login.EmailVerifiedClaim), Domain: claims.text(c.login.DomainClaim),
	}
	if claims.lookup(c.login.GroupsClaim) != nil {
		p.Groups = c.neededGroups(claims.texts(c.login.GroupsClaim))
		return p
	}
	// A distributed claim (OpenID Connect Core 1.0, section 5.6.2), or the shorter hint of Entra ID.
	p.Overage = claims.lookup("_claim_names."+c.login.GroupsClaim) != nil || claims.lookup("hasgroups") != nil
	return p
}

// neededGroups returns the groups that the configuration lists. Without LoginConfig.SiteGroups it returns all, unless
// they exceed the limit of a session. The result is not nil.
func (c *Client) neededGroups(groups []string) []string {
	if len(c.login.SiteGroups) == 0 {
		if _, err := contract.ExternalUserInfo("", groups); err == nil {
			return append([]string{}, groups...)
		}
		c.provider.warn("a user has too many groups, so sites see only those in allowed_groups and group_roles; list "+
			"the groups that they need in site_groups", nil)
	}
	needed := []string{}
	for _, group := range groups {
		_, givesRole := c.login.GroupRoles[group]
		if givesRole || slices.Contains(c.login.AllowedGroups, group) || slices.Contains(c.login.SiteGroups, group) {
			needed = append(needed, group)
		}
	}
	return needed
}

// overlaidWith returns p with the claims that newer has.
func (p profile) overlaidWith(newer profile) profile {
	p.Name = cmp.Or(newer.Name, p.Name)
	p.DisplayName = cmp.Or(newer.DisplayName, p.DisplayName)
	p.Domain = cmp.Or(newer.Domain, p.Domain)
	if newer.Email != "" && newer.Email != p.Email { // p's flag is about another address
		p.Email, p.EmailVerified = newer.Email, nil
	}
	p.EmailVerified = cmp.Or(newer.EmailVerified, p.EmailVerified)
	if newer.Groups != nil || newer.Overage {
		p.Groups, p.Overage = newer.Groups, newer.Overage
	}
	return p
}

// describesUser reports whether p has a claim other than the groups and the subject.
func (p profile) describesUser(subject string) bool {
	return (p.Name != "" && p.Name != subject) || p.DisplayName != "" || p.Email != ""
}

// refreshedBy returns the profile of an ID token's successor. Providers omit an empty list of groups, so a claim that
// next lacks was removed. The exception is a token that no longer describes the user at all: it is abridged.
func (p profile) refreshedBy(next profile, subject string) profile {
	if p.describesUser(subject) && !next.describesUser(subject) {
		return p.overlaidWith(next)
	}
	return next
}

// verifiedEmail returns the user's e-mail address, or "" if it cannot be relied on.
func (c *Client) verifiedEmail(p profile) string {
	if verified := cmp.Or(p.EmailVerified, &c.login.TrustEmail); *verified {
		return p.Email
	}
	return ""
}

// isAllowed reports whether the configuration admits the user with the name id at the provider.
func (c *Client) isAllowed(id string, p profile) bool {
	domain := p.Domain
	if email := c.verifiedEmail(p); c.login.DomainClaim == "" && strings.Contains(email, "@") {
		domain = email[strings.LastIndexByte(email, '@')+1:]
	}
	isMember := func(group string) bool { return slices.Contains(p.Groups, group) }
	return c.login.AllowAllUsers || slices.ContainsFunc(c.login.AllowedGroups, isMember) ||
		slices.ContainsFunc(c.login.AllowedDomains, equalsASCIIFold(domain)) ||
		slices.ContainsFunc(c.login.AllowedUsers, equalsASCIIFold(id))
}

// equalsASCIIFold returns a comparison with a claim that ignores the case of ASCII letters only. Unicode folding would
// let a look-alike, such as the Kelvin sign, match.
func equalsASCIIFold(claim string) func(string) bool {
	return func(listed string) bool { return len(listed) == len(claim) && strings.EqualFold(listed, claim) }
}

// rejection is why the claims give a user no session.
type rejection struct {
	reason contract.RejectionReason
	cause  string // for the user and the log; it contains no claim
}

// grantFor maps a profile to a user's name and permissions. The name is set even with a rejection, if it is valid.
func (c *Client) grantFor(p profile) (user string, grant session.ProviderGrant, _ *rejection) {
	id := p.Name
	if c.login.UserClaim == "email" {
		id = c.verifiedEmail(p)
	}
	if id == "" && p.Name != "" {
		return "", grant, &rejection{contract.RejectedInvalidClaims, "the identity provider has not verified the " +
			"e-mail address (" + c.login.EmailVerifiedClaim + "); if it never says so, see trust_email"}
	}
	user, err := c.names.userName(id)
	if err != nil {
		cause := fmt.Sprintf("the claim %s (user_claim) %v", c.login.UserClaim, err)
		return "", grant, &rejection{contract.RejectedInvalidClaims, cause}
	}
	switch {
	case c.isAllowed(id, p):
	case p.Overage && len(c.login.AllowedGroups) > 0:
		return user, grant, &rejection{contract.RejectedGroupOverage, "the identity provider left out the account's " +
			"groups, because there are too many; have it send only the groups that are assigned to this client"}
	default:
		return user, grant, &rejection{contract.RejectedNotAllowed,
			"the account is in none of allowed_groups, allowed_domains and allowed_users"}
	}
	if p.Overage {
		c.provider.warn("the identity provider left out the groups of a user who has too many; the session has none", nil)
	}
	grant, err = c.permissionsOf(id, p)
	if err != nil {
		return user, grant, &rejection{contract.RejectedInvalidClaims, "the account has too many of the site_groups"}
	}
	return user, grant, nil
}

// permissionsOf returns the grant of an admitted user with the name id at the provider.
func (c *Client) permissionsOf(id string, p profile) (grant session.ProviderGrant, err error) {
	var siteGroups []string
	for _, group := range p.Groups {
		grant.Roles = append(grant.Roles, c.login.GroupRoles[group]...)
		if len(c.login.SiteGroups) == 0 || slices.Contains(c.login.SiteGroups, group) {
			siteGroups = append(siteGroups, group)
		}
	}
	for listed, roles := range c.login.UserRoles {
		if equalsASCIIFold(id)(listed) {
			grant.Roles = append(grant.Roles, roles...)
		}
	}
	if grant.Roles, err = contract.NormalizeRoles(grant.Roles); err != nil {
		return grant, err
	}
	limit := c.provider.config.MaxOutage
	grant.ValidFor = limit - rand.N(limit/2)
	if name := strings.TrimSpace(p.DisplayName); contract.ValidateDisplayName(name) == nil {
		grant.DisplayName = name
	}
	grant.UserInfo, err = contract.ExternalUserInfo(c.verifiedEmail(p), siteGroups)
	return grant, err
}
