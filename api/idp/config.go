package idp

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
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

// LoginConfig configures logins through a provider. Start from DefaultLoginConfig.
type LoginConfig struct {
	Name string // precedes the names of the provider's users, and ends the redirect URIs
	// BareNames omits Name from the names of the users. At most one provider may set it.
	BareNames bool
	Title     string // shown on the login button; "" = Name
	// ClientSecret authenticates the client, and keys the encryption of refresh tokens. As a function it cannot be
	// printed by accident.
	ClientSecret func() string
	Scopes       []string // requested in addition to openid
	// UserClaim and GroupsClaim name the claims with the user's name and groups. A name with dots that is not itself a
	// claim is a path into nested objects.
	UserClaim, GroupsClaim string
	AllowedGroups          []string                  // only their members may log in; nil = all users
	GroupRoles             map[string][]session.Role // by group
	Policy                 string                    // of the sessions; "" = the default policy
}

// DefaultLoginConfig returns the defaults. Only sub is certain to be unique and stable (OpenID Connect Core 1.0,
// section 5.7).
func DefaultLoginConfig() LoginConfig {
	return LoginConfig{Scopes: []string{"profile", "email"}, UserClaim: "sub", GroupsClaim: "groups"}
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
	case c.UserClaim == "":
		return errors.New("user_claim: must not be empty")
	}
	for _, roles := range c.GroupRoles {
		if _, err := contract.NormalizeRoles(roles); err != nil {
			return fmt.Errorf("group_roles: %w", err)
		}
	}
	return nil
}

// Config is copied by New and not changed afterwards.
type Config struct {
	Issuers []Issuer
	TLS     *tls.Config      // for connections to providers; nil = system roots
	Timeout time.Duration    // per request to a provider. Default 3 s, below the request timeout
	Now     func() time.Time // Default time.Now
	Logger  *slog.Logger     // Default slog.Default()
	// RevalidationInterval is the time between two confirmations of a session by its provider. Default 5 min.
	RevalidationInterval time.Duration
	// MaxOutage is the longest time that a session lasts without a confirmation. Each session ends at a random time in
	// the second half, so that an outage does not end all at once. Default 4 h.
	MaxOutage time.Duration
}

// The defaults of Config.
const (
	DefaultTimeout              = 3 * time.Second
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
