package backchannel

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Issuer is an identity provider that may log users out.
type Issuer struct {
	URL      string // the iss claim of the provider's tokens
	ClientID string // the applications' client ID at the provider
	// Realm is the realm of the provider's users in applications that use the Redis protocol: see
	// session.Application.Realm. "" = none.
	Realm string
}

// Config is copied by New and not changed afterwards.
type Config struct {
	Issuers []Issuer
	TLS     *tls.Config      // for connections to providers; nil = system roots
	Timeout time.Duration    // per request to a provider. Default 3 s, below the request timeout
	Now     func() time.Time // Default time.Now
	Logger  *slog.Logger     // Default slog.Default()
}

// DefaultTimeout is the default of Config.Timeout.
const DefaultTimeout = 3 * time.Second

// MaxIssuers is the maximum number of providers.
const MaxIssuers = 64

// Validate returns the first configuration error.
func (i Issuer) Validate() error {
	at, err := url.Parse(i.URL)
	switch {
	case i.URL == "" || err != nil || at.Host == "" || at.RawQuery != "" || at.Fragment != "" || at.User != nil ||
		len(i.URL) > session.MaxIdentityBytes:
		return errors.New("issuer: an address such as https://id.example.org is needed, as in the provider's tokens")
	case !isHTTPSOrLoopback(at):
		return errors.New("issuer: the address must begin with https://, unless the provider is on a loopback address")
	case i.ClientID == "":
		return errors.New("client_id: required; use the application's client ID at the provider")
	}
	if i.Realm == "" {
		return nil
	}
	if folded, err := session.FoldUserName(i.Realm); err != nil || folded != i.Realm || session.IsAppUser(folded) {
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
	address, err := netip.ParseAddr(u.Hostname())
	return u.Scheme == "http" && (u.Hostname() == "localhost" || err == nil && address.Unmap().IsLoopback())
}
