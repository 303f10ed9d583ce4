package importer

import (
	"crypto/x509"
	"errors"
	"net/url"

	goredis "github.com/redis/go-redis/v9"
)

// URL names a database of a Redis or of Hydrastore, with its credentials.
type URL struct {
	Address     string // host:port
	HasPassword bool
	HasTLS      bool
	CAFile      string // from the parameter ssl_ca_certs; see Trust
	// A *goredis.Options. With that type here, each importer would compile wrappers for all methods of the client.
	options any
}

// caParameter names the CA file in the URLs of redis-py.
const caParameter = "ssl_ca_certs"

// ParseURL parses redis://NAME:PASSWORD@HOST:PORT/DATABASE, or the same with rediss for TLS. Its errors omit the text,
// which contains a password.
func ParseURL(text string) (URL, error) {
	errSyntax := errors.New("is not a URL like redis://NAME:PASSWORD@HOST:PORT/DATABASE. " +
		"In a password, escape characters such as / and @ as %2F and %40")
	parsed, err := url.Parse(text)
	if err != nil {
		return URL{}, errSyntax
	}
	query := parsed.Query()
	parsed.RawQuery = ""
	if _, err := goredis.ParseURL(parsed.String()); err != nil {
		return URL{}, errSyntax
	}
	caFile := query.Get(caParameter)
	query.Del(caParameter)
	parsed.RawQuery = query.Encode()
	o, err := goredis.ParseURL(parsed.String())
	if err != nil {
		return URL{}, errors.New("has an unsupported parameter after the ?: remove all but " + caParameter)
	}
	return URL{
		Address: o.Addr, HasPassword: o.Password != "", HasTLS: o.TLSConfig != nil, CAFile: caFile, options: o,
	}, nil
}

// Trust makes connections to a URL with TLS verify the server with these certificates instead of the system's.
func (u URL) Trust(roots *x509.CertPool) { clientOptions(u)[0].TLSConfig.RootCAs = roots }

// clientOptions returns the settings for a client of each URL.
func clientOptions(urls ...URL) []*goredis.Options {
	all := make([]*goredis.Options, len(urls))
	for i, u := range urls {
		all[i] = u.options.(*goredis.Options)
	}
	return all
}
