package idp

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// Issuer is a client registration at an identity provider. The provider may log its users out.
type Issuer struct {
	URL      string // the iss claim of the provider's tokens
	ClientID string // the client ID at the provider
	// Realm is the realm of the provider's users in applications that use the Redis protocol: see
	// session.Application.Realm. "" = none.
	Realm string
	Login *LoginConfig // nil = users cannot log in to Hydrastore through this client
}

// LoginConfig configures logins through a provider. Start from DefaultLoginConfig or PresetLoginConfig.
type LoginConfig struct {
	Name string // precedes the names of the provider's users, and ends the redirect URIs
	// BareNames omits Name from the names of the users. At most one provider may set it.
	BareNames bool
	Title     string // shown on the login button; "" = Name
	// ClientSecret authenticates the client, and keys the encryption of tokens. As a function it cannot be printed by
	// accident.
	ClientSecret func() string
	// PreviousClientSecrets only decrypt. Each session is encrypted again at its next revalidation.
	PreviousClientSecrets []func() string
	Preset                string // the source of Dialect's defaults; "" = none
	Dialect

	// A user may log in if one of these four admits them. Users are named by their UserClaim, without a prefix. Domains
	// and users are compared without regard to the case of ASCII letters.
	AllowAllUsers                               bool
	AllowedGroups, AllowedDomains, AllowedUsers []string

	SiteGroups            []string // the groups that sites see; nil = all, if they fit into a session
	GroupRoles, UserRoles map[string][]session.Role
	Policy                string // of the sessions; "" = the default policy
}

// Dialect holds the settings that depend on the provider's product, and so can come from a preset. The keys are those
// of the configuration file.
type Dialect struct {
	Scopes                  []string          `yaml:"scopes"` // requested in addition to openid
	AuthorizationParameters map[string]string `yaml:"authorization_parameters"`
	// ReauthenticationPrompt is the parameter prompt of a login that must be recent.
	ReauthenticationPrompt string `yaml:"reauthentication_prompt"`

	// A claim's name with dots that is not itself a claim is a path into nested objects.
	UserClaim          string `yaml:"user_claim"`
	GroupsClaim        string `yaml:"groups_claim"`
	DomainClaim        string `yaml:"domain_claim"` // "" = the domain of the verified e-mail address
	EmailVerifiedClaim string `yaml:"email_verified_claim"`
	TrustEmail         bool   `yaml:"trust_email"` // an address without EmailVerifiedClaim counts as verified
	AuthTime           string `yaml:"auth_time"`   // AuthTimeClaim or AuthTimeCallback
	// SecondFactorAMR are the values of the claim amr that mean a second factor.
	SecondFactorAMR []string `yaml:"second_factor_amr"`

	// RefreshTokenPerUser means that a login invalidates the user's earlier refresh token.
	RefreshTokenPerUser bool `yaml:"refresh_token_per_user"`
	EndSession          bool `yaml:"end_session"`  // a logout sends the browser to the provider's logout
	RevokeToken         bool `yaml:"revoke_token"` // a logout revokes the refresh token
}

// The values of Dialect.AuthTime. They differ in how they treat an ID token without the claim auth_time.
const (
	AuthTimeClaim    = "claim"    // the login is not recent
	AuthTimeCallback = "callback" // the user has just authenticated
)

// DefaultLoginConfig returns the defaults. Only sub is certain to be unique and stable (OpenID Connect Core 1.0,
// section 5.7). Of the values of amr in RFC 8176, only mfa implies more than one factor.
func DefaultLoginConfig() LoginConfig {
	return LoginConfig{Dialect: Dialect{
		Scopes: []string{"profile", "email"}, ReauthenticationPrompt: "login", UserClaim: "sub", GroupsClaim: "groups",
		EmailVerifiedClaim: "email_verified", AuthTime: AuthTimeClaim, SecondFactorAMR: []string{"mfa"},
	}}
}

// reservedParameters are the authorization parameters on which the flow and its security depend.
var reservedParameters = []string{
	"client_id", "code_challenge", "code_challenge_method", "nonce", "redirect_uri", "request", "request_uri",
	"response_mode", "response_type", "scope", "state",
}

// minSecretBytes keeps a thief of the stored refresh tokens from guessing their key.
const minSecretBytes = 16

func (c *LoginConfig) validate() error {
	const maxNameBytes = 32
	switch {
	case c.Name == "" || len(c.Name) > maxNameBytes || strings.Trim(c.Name, "abcdefghijklmnopqrstuvwxyz0123456789-") != "":
		return fmt.Errorf("name: logins need a name of 1 to %d lower-case letters, digits and '-'", maxNameBytes)
	case c.ClientSecret == nil || len(c.ClientSecret()) < minSecretBytes:
		return fmt.Errorf("client_secret_file: logins need a random client secret of at least %d bytes", minSecretBytes)
	}
	return cmp.Or(
		c.Dialect.validate(), validateRoles("group_roles", c.GroupRoles), validateRoles("user_roles", c.UserRoles),
		c.validateAdmission(),
	)
}

func (d *Dialect) validate() error {
	for _, name := range reservedParameters {
		if _, found := d.AuthorizationParameters[name]; found {
			return fmt.Errorf("authorization_parameters: Hydrastore controls %s; remove it", name)
		}
	}
	switch {
	case d.UserClaim == "":
		return errors.New("user_claim: must not be empty")
	case d.RevokeToken && d.RefreshTokenPerUser:
		return errors.New("revoke_token: with refresh_token_per_user, it would log the user out on all devices")
	}
	return nil
}

func validateRoles(setting string, mapping map[string][]session.Role) error {
	for _, roles := range mapping {
		if _, err := contract.NormalizeRoles(roles); err != nil {
			return fmt.Errorf("%s: %w", setting, err)
		}
	}
	return nil
}

func (c *LoginConfig) validateAdmission() error {
	listed := slices.Concat(c.AllowedGroups, c.AllowedDomains, c.AllowedUsers)
	switch {
	case slices.Contains(listed, "") || slices.Contains(listed, "*"):
		return errors.New(`allowed_groups, allowed_domains, allowed_users: "" and "*" are no names; see allow_all_users`)
	case len(listed) == 0 && !c.AllowAllUsers:
		return errors.New("no user could log in: set allowed_groups, allowed_domains or allowed_users, or " +
			"allow_all_users: true to admit every account of the provider")
	case len(listed) > 0 && c.AllowAllUsers:
		return errors.New("allow_all_users: it overrides allowed_groups, allowed_domains and allowed_users; remove one")
	}
	return nil
}

// Config is copied by New and not changed afterwards.
type Config struct {
	Issuers []Issuer
	TLS     *tls.Config      // for connections to providers; nil = system roots
	Timeout time.Duration    // of all requests for one page. Default 12 s, below the 15 s of the supplied proxies
	Now     func() time.Time // Default time.Now
	Logger  *slog.Logger     // Default slog.Default()
	// ReportRejection records a rejected login in the audit log, and must not block. Default: none is recorded.
	ReportRejection func(contract.RejectedLogin)
	// RefreshTimeout bounds each request of a revalidation. No user waits for it, and giving up can lose the refresh
	// token. Default 1 min.
	RefreshTimeout time.Duration
	// RevalidationInterval is the time between two confirmations of a session by its provider. Default 5 min.
	RevalidationInterval time.Duration
	// MaxOutage is the longest time that a session lasts without a confirmation. Each session ends at a random time in
	// the second half, so that an outage does not end all at once. Default 4 h.
	MaxOutage time.Duration
}

// The defaults of Config.
const (
	DefaultTimeout              = 12 * time.Second
	DefaultRefreshTimeout       = time.Minute
	DefaultRevalidationInterval = 5 * time.Minute
	DefaultMaxOutage            = 4 * time.Hour
)

// MaxIssuers is the maximum number of providers.
const MaxIssuers = 64

// Validate returns the first configuration error.
func (i Issuer) Validate() error {
	at, err := url.Parse(i.URL)
	switch {
	case i.URL == "" || err != nil || at.Host == "":
		return errors.New("issuer: an address such as https://id.example.org is needed, as in the provider's tokens")
	case at.RawQuery != "" || at.Fragment != "" || at.User != nil:
		return errors.New("issuer: the address must not contain a query, a fragment or a user name")
	case len(i.URL) > contract.MaxIdentityBytes:
		return fmt.Errorf("issuer: the address must have at most %d bytes", contract.MaxIdentityBytes)
	case !isHTTPSOrLoopback(at):
		return errors.New("issuer: the address must begin with https://, unless the provider is on a loopback address")
	case i.ClientID == "":
		return errors.New("client_id: required; use the application's client ID at the provider")
	}
	if i.Login != nil {
		if err := i.Login.validate(); err != nil {
			return err
		}
	}
	if i.Realm == "" {
		return nil
	}
	if folded, err := username.Fold(i.Realm); err != nil || folded != i.Realm || username.IsAppUser(folded) {
		return fmt.Errorf("realm: %q is not a valid name for `hydrastore app add --realm`", i.Realm)
	}
	if i.Realm == session.ClusterRealm {
		return errors.New(`realm "cluster" cannot be used with an OIDC provider; remove it`)
	}
	return nil
}

// isHTTPSOrLoopback reports whether the URL uses HTTPS or a loopback host.
func isHTTPSOrLoopback(u *url.URL) bool {
	if u.Scheme == "https" {
		return true
	}
	if u.Scheme != "http" {
		return false
	}
	if strings.HasSuffix("."+u.Hostname(), ".localhost") {
		return true
	}
	address, err := netip.ParseAddr(u.Hostname())
	return err == nil && address.Unmap().IsLoopback()
}
