package api

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/tlsreload"
	"github.com/hydrastore/hydrastore/session"
)

// Config is copied by New and not changed afterwards. Start from DefaultConfig.
type Config struct {
	// Node names this node in the log. "" = not named.
	Node string
	// Term gives the current Raft term for the log; it is called for every logged request and must not block. nil = not
	// logged.
	Term func() uint64

	// TrustedProxies may say in X-Forwarded-For for whom they speak. Addresses of anybody else in that header are ignored.
	// Default: none. Trusting a network in which clients live lets them choose their address.
	TrustedProxies []netip.Prefix
	// ProxyProtocol makes TrustedProxies begin every connection to the public listener with a PROXY protocol header,
	// version 2, which names the client; X-Forwarded-For is still read, of that client. It needs TrustedProxies. Default
	// false.
	ProxyProtocol bool
	// CookieName turns session cookies on: "x" and "__Host-x" both name the cookie "__Host-x". "" = off, the default.
	CookieName string
	// LoginPage is where GET /v1/forward-auth sends browsers that name no other page: a path that one of Protocols serves.
	// "" = there is none.
	LoginPage string
	// DevicePrefix begins the paths at which browsers bind sessions to their devices. It ends in a slash. Default:
	// device.DefaultPrefix.
	DevicePrefix string

	// TLSCertFile and TLSKeyFile (PEM) make the public listener speak TLS 1.2 and 1.3 with HTTP/2. Both or none. They are
	// read again when they change.
	TLSCertFile, TLSKeyFile string

	// MaxBodyBytes of a request with a good key; larger ones are 413. Default 64 KiB: see BodyBytes.
	MaxBodyBytes int64
	// MaxKeylessBodyBytes of a request whose key is not known before its body is: a log-in, or one in another protocol.
	// Default 16 KiB.
	MaxKeylessBodyBytes int64
	// MaxOperatorBodyBytes of a request over the operator's socket, where sessions are moved in. Default 1 MiB.
	MaxOperatorBodyBytes int64
	// MaxHeldBytes of all bodies at once, in requests and in answers. Where they are spent, the slowest clients are cut
	// off first; then new bodies are 503. The process needs up to three times as much memory. The operator's socket has
	// as many of its own. Default 64 MiB.
	MaxHeldBytes int64
	// MaxHeaderBytes of a request line and its headers; larger ones are 431 and lose the connection. Default 16 KiB, to
	// which net/http adds 4 KiB of its own.
	MaxHeaderBytes int
	// MaxConnections open at once on the public listeners. A new one takes the place of the one that has waited longest
	// for its client. When all are in use, new ones are closed. Default 16,384.
	MaxConnections int
	// MaxConnectionsPerNetwork of them may come from one IPv4 /24 or IPv6 /48, unless the address is a trusted proxy's.
	// Default 4,096; 0 = no such limit.
	MaxConnectionsPerNetwork int
	// MaxStreams is how many requests one HTTP/2 connection has under way at once; further ones wait at the client.
	// Default 32.
	MaxStreams int

	// ReadHeaderTimeout, ReadTimeout (with the body) and WriteTimeout bound one request each; IdleTimeout bounds the
	// silence between two on a kept connection. WriteTimeout must exceed the service's request timeout, and IdleTimeout
	// that of the load balancer, else it meets closed connections. Defaults 5 s, 15 s, 30 s, 90 s.
	ReadHeaderTimeout, ReadTimeout, WriteTimeout, IdleTimeout time.Duration
	// DrainDelay is how long Shutdown goes on serving with /readyz at 503, so that load balancers see it first. Default 2
	// s.
	DrainDelay time.Duration

	// Protocols beside REST, on the public listener only. Default: none.
	Protocols []protocol.Protocol

	// RedisPort is where this node speaks the Redis protocol, for the addresses that applications are given; RedisTLS says
	// that it does so with TLS. OperatorHost is the host in addresses that are asked for over the operator's socket.
	// Default: it speaks none.
	RedisPort    int
	RedisTLS     bool
	OperatorHost string

	// Logger gets one line per request and the cause of every internal error. Default slog.Default().
	Logger *slog.Logger
	// AccessLevel of the line of a request that did not fail (5xx are Error). Default Info. Debug makes the hot path
	// cheaper.
	AccessLevel slog.Level
	// Registerer takes the metrics of this package, Gatherer is served at /metrics. Default: a registry of their own.
	Registerer prometheus.Registerer
	Gatherer   prometheus.Gatherer
}

// BodyBytes is the MaxBodyBytes for nodes that take such attributes: 16 KiB, and three times what a session's
// attributes may have, because JSON can take six bytes for a letter of two.
func BodyBytes(l session.AttributeLimits) int64 { return 3*int64(l.AllBytes) + 16<<10 }

// DefaultConfig returns the defaults that the fields tell of.
func DefaultConfig() Config {
	return Config{
		MaxBodyBytes: BodyBytes(session.DefaultAttributeLimits()), MaxKeylessBodyBytes: 16 << 10,
		MaxOperatorBodyBytes: 1 << 20, MaxHeldBytes: 64 << 20,
		MaxHeaderBytes: 16 << 10, MaxConnections: 16384, MaxConnectionsPerNetwork: 4096, MaxStreams: 32,
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 15 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: 90 * time.Second,
		DrainDelay:  2 * time.Second,
	}
}

// Validate tells everything that is wrong.
func (c Config) Validate() error {
	return errors.Join(
		atLeast("max body bytes", c.MaxBodyBytes, 1024),
		atLeast("max keyless body bytes", c.MaxKeylessBodyBytes, 1024),
		atLeast("max operator body bytes", c.MaxOperatorBodyBytes, 1024),
		atLeast("max held bytes", c.MaxHeldBytes, 1<<20),
		atLeast("max streams", int64(c.MaxStreams), 1),
		atLeast("max header bytes", int64(c.MaxHeaderBytes), 1024),
		atLeast("max connections", int64(c.MaxConnections), 1),
		atLeast("max connections per network", int64(c.MaxConnectionsPerNetwork), 0),
		atLeast("read header timeout", int64(c.ReadHeaderTimeout), 1),
		atLeast("read timeout", int64(c.ReadTimeout), 1),
		atLeast("write timeout", int64(c.WriteTimeout), 1),
		atLeast("idle timeout", int64(c.IdleTimeout), 1),
		atLeast("drain delay", int64(c.DrainDelay), 0),
		c.validateTLS(), c.validateCookie(), c.validateProxies(), c.validateMetrics(), validateProtocols(c.Protocols),
	)
}

func atLeast(name string, value, least int64) error {
	if value < least {
		return fmt.Errorf("api: %s is %d, must be at least %d", name, value, least)
	}
	return nil
}

func (c Config) validateTLS() error {
	if (c.TLSCertFile == "") != (c.TLSKeyFile == "") {
		return errors.New("api: TLS needs both a certificate file and a key file")
	}
	return nil
}

func (c Config) validateCookie() error {
	name := strings.TrimPrefix(c.CookieName, httpx.CookiePrefix)
	if c.CookieName != "" && (name == "" || strings.Trim(name, httpx.TokenAlphabet) != "" || len(name) > 64) {
		return errors.New("api: a cookie name has 1 to 64 letters, digits, '-' and '_'")
	}
	return nil
}

func (c Config) validateProxies() error {
	for _, p := range c.TrustedProxies {
		if !p.IsValid() {
			return errors.New("api: a trusted proxy is not a valid network: write it as 10.0.0.0/8 or 2001:db8::/32")
		}
	}
	if c.ProxyProtocol && len(c.TrustedProxies) == 0 {
		return errors.New("api: the PROXY protocol needs trusted proxies: nobody else may send it")
	}
	return nil
}

func (c Config) validateMetrics() error {
	if (c.Registerer == nil) != (c.Gatherer == nil) {
		return errors.New("api: metrics need both a registerer and a gatherer")
	}
	return nil
}

// withDefaults fills the fields whose default is an object.
func (c Config) withDefaults() Config {
	c.MaxKeylessBodyBytes = min(c.MaxKeylessBodyBytes, c.MaxBodyBytes)
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Registerer == nil {
		registry := prometheus.NewRegistry()
		c.Registerer, c.Gatherer = registry, registry
	}
	if c.Node != "" {
		c.Logger = c.Logger.With("node", c.Node)
	}
	return c
}

// tls loads the certificate; nil without one.
func (c Config) tls() (*tls.Config, error) {
	if c.TLSCertFile == "" {
		return nil, nil
	}
	config, err := tlsreload.ServerConfig(c.TLSCertFile, c.TLSKeyFile, c.Logger, "h2", "http/1.1")
	if err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	return config, nil
}
