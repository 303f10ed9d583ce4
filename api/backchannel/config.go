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

// Issuer is an identity provider that may log people out.
type Issuer struct {
	URL      string // as it stands in the provider's tokens
	ClientID string // that the provider knows the applications by
	// People is the name under which applications that keep sessions over the Redis protocol know the provider's users:
	// session.Application.People. "" = there are none.
	People string
}

// Config is copied by New and not changed afterwards.
type Config struct {
	Issuers []Issuer
	TLS     *tls.Config      // towards providers; nil = the system's authorities
	Timeout time.Duration    // of one answer of a provider. Default 3 s: below the request timeout
	Now     func() time.Time // Default time.Now
	Logger  *slog.Logger     // Default slog.Default()
}

// DefaultTimeout is the default of Config.Timeout.
const DefaultTimeout = 3 * time.Second

// MaxIssuers bounds how many providers there are.
const MaxIssuers = 64

// Validate reports the first thing that is wrong.
func (i Issuer) Validate() error {
	at, err := url.Parse(i.URL)
	switch {
	case i.URL == "" || err != nil || at.Host == "" || at.RawQuery != "" || at.Fragment != "" || at.User != nil ||
		len(i.URL) > session.MaxIdentityBytes:
		return errors.New("issuer: an address such as https://id.example.org is needed, as in the provider's tokens")
	case !isSafe(at):
		return errors.New("issuer: the address begins with https://; only a provider on this machine may do without")
	case i.ClientID == "":
		return errors.New("client_id: needed, as the provider knows the application")
	}
	if i.People == "" {
		return nil
	}
	if folded, err := session.FoldUserName(i.People); err != nil || folded != i.People || session.IsPerson(folded) {
		return fmt.Errorf("realm: %q is no name that `hydrastore app add --realm` takes", i.People)
	}
	if i.People == session.PeopleOfCluster {
		return errors.New("realm: the cluster's own users are no provider's; leave it out")
	}
	return nil
}

// isSafe reports whether what is read from an address is what its owner says: with TLS, or on this machine.
func isSafe(at *url.URL) bool {
	if at.Scheme == "https" {
		return true
	}
	address, err := netip.ParseAddr(at.Hostname())
	return at.Scheme == "http" && (at.Hostname() == "localhost" || err == nil && address.Unmap().IsLoopback())
}
