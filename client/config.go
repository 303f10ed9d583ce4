package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// DefaultTimeout limits a call, including all retries.
	DefaultTimeout = 20 * time.Second
	// DefaultAttemptTimeout limits one request to one node. It exceeds the node's request timeout of 5 s, so that only a
	// hung node is abandoned.
	DefaultAttemptTimeout = 7 * time.Second
	// DefaultRounds is the number of attempts per node.
	DefaultRounds = 4
	// DefaultConnections is the number of idle connections kept per node.
	DefaultConnections = 256
)

// Config is copied by New.
type Config struct {
	// Addresses lists the nodes, preferred one first, as http(s)://host:port or host:port. At least one is required unless
	// Socket is set. Plain HTTP to another machine needs an explicit http://, because it sends keys and passwords
	// unencrypted.
	Addresses []string
	// Socket is the path of a node's operator socket, as an alternative to Addresses. Calls have admin rights without a
	// key.
	Socket string
	// Key is the caller's session key; As and With override it. The zero Key sends no key.
	Key session.Key
	// TLS makes https the default scheme and sets the trusted roots. If nil, the default is http, and https uses the
	// system roots.
	TLS *tls.Config
	// HTTPClient replaces the transport built from TLS and Connections. Redirects are never followed.
	HTTPClient *http.Client
	// Timeout limits a call, including retries and backoff. Default DefaultTimeout; an earlier context deadline takes
	// precedence.
	Timeout time.Duration
	// AttemptTimeout limits one request. Default DefaultAttemptTimeout.
	AttemptTimeout time.Duration
	// Rounds is the maximum number of attempts per node. Default DefaultRounds; 1 with a single address disables retries.
	Rounds int
	// Connections is the number of idle connections kept per node. Default DefaultConnections.
	Connections int
	// NoIdempotencyKeys disables generated Idempotency-Keys for logins. Such logins use less cluster memory but are not
	// retried after an unknown outcome.
	NoIdempotencyKeys bool
	// UserAgent is sent with each request. Default "hydrastore-client".
	UserAgent string
}

func (c Config) withDefaults() Config {
	setDefault(&c.Timeout, DefaultTimeout)
	setDefault(&c.AttemptTimeout, DefaultAttemptTimeout)
	setDefault(&c.Rounds, DefaultRounds)
	setDefault(&c.Connections, DefaultConnections)
	setDefault(&c.UserAgent, "hydrastore-client")
	return c
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Validate returns all configuration errors, joined.
func (c Config) Validate() error {
	_, err := c.nodeURLs()
	if c.Timeout < 0 || c.AttemptTimeout < 0 || c.Rounds < 0 || c.Connections < 0 {
		err = errors.Join(err, errors.New("client: timeouts, rounds and connections must not be negative"))
	}
	return err
}

// nodeURLs returns the base URL of each node, without a trailing slash.
func (c Config) nodeURLs() ([]string, error) {
	switch {
	case c.Socket != "" && len(c.Addresses) > 0:
		return nil, errors.New("client: give addresses or a socket, not both")
	case c.Socket != "":
		return []string{"http://operator"}, nil
	case len(c.Addresses) == 0:
		return nil, errors.New("client: give the address of at least one node")
	}
	nodes := make([]string, len(c.Addresses))
	for i, address := range c.Addresses {
		var err error
		if nodes[i], err = c.baseURL(address); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

func (c Config) baseURL(address string) (string, error) {
	written := address
	if !strings.Contains(address, "://") {
		scheme := "http"
		if c.TLS != nil {
			scheme = "https"
		}
		address = scheme + "://" + address
	}
	u, err := url.Parse(address)
	if err != nil || !isNodeURL(u) {
		return "", fmt.Errorf("client: %q is not a node address: write host:port or https://host:port", written)
	}
	if written != address && u.Port() == "" && strings.Trim(written, "0123456789") != "" {
		return "", fmt.Errorf(
			"client: %q has no port: write %s, or https://%s for port 443",
			written,
			net.JoinHostPort(u.Hostname(), "8700"),
			u.Hostname(),
		)
	}
	if written != address && u.Port() == "" {
		return "", fmt.Errorf("client: %q is not a node address: write host:port, such as localhost:%s", written, written)
	}
	if u.Scheme == "http" && written != address && !isLoopback(u.Hostname()) {
		return "", fmt.Errorf(
			"client: %q is on another machine: write https://%s, or http://%s if keys and passwords may cross the network "+
				"unencrypted",
			written,
			u.Host,
			u.Host,
		)
	}
	return u.Scheme + "://" + u.Host, nil
}

// isNodeURL reports whether u consists of an HTTP scheme, a host and an optional port.
func isNodeURL(u *url.URL) bool {
	if u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	hasPath := strings.Trim(u.Path, "/") != ""
	return u.Hostname() != "" && u.User == nil && !hasPath && u.RawQuery == ""
}

func isLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	address, err := netip.ParseAddr(host)
	return err == nil && address.Unmap().IsLoopback()
}
