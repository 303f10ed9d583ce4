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
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
	"github.com/hydrastore/hydrastore/internal/tlsreload"
	"github.com/hydrastore/hydrastore/session"
)

// Config is copied by New and not changed afterwards. Start from DefaultConfig.
type Config struct {
	// Node is the node name in log records. "" omits it.
	Node string
	// Term returns the current Raft term for log records. It is called for every logged request and must not block. nil
	// omits the term.
	Term func() uint64

	// TrustedProxies may report the client address in X-Forwarded-For; the header is ignored from other peers. Default:
	// none. Trusting a network that contains clients lets them spoof their address.
	TrustedProxies []netip.Prefix
	// ProxyProtocol requires TrustedProxies to start every connection to the public listener with a PROXY protocol v2
	// header that names the client. X-Forwarded-For still applies to that client. It requires TrustedProxies. Default
	// false.
	ProxyProtocol bool
	// CookieName enables session cookies: "x" and "__Host-x" both name the cookie "__Host-x". Default "", disabled.
	CookieName string
	// LoginPage is the default redirect target of GET /v1/forward-auth: a path served by one of Protocols. "" = none.
	LoginPage string
	// ForbiddenPage is its redirect target for a user who lacks permission, likewise. "" = none.
	ForbiddenPage string
	// AllowsSite reports whether forward auth may admit requests to a site; the others get 403. Default: all sites.
	AllowsSite func(session.Audience) bool
	// SiteKeys makes forward auth accept site keys, and ask programs for them. Default false.
	SiteKeys bool
	// DevicePrefix is the path prefix of the endpoints at which browsers bind sessions to devices. It ends in a slash.
	// Default: device.DefaultPrefix.
	DevicePrefix string

	// TLSCertFile and TLSKeyFile (PEM) enable TLS 1.2 and 1.3 on the public listener. Set both or neither. They are
	// reloaded when they change.
	TLSCertFile, TLSKeyFile string

	// MaxBodyBytes limits the body of an authenticated request; larger bodies get 413. Default 64 KiB: see
	// MaxBodyBytesForAttributes.
	MaxBodyBytes int64
	// MaxKeylessBodyBytes limits a body that is read before authentication: that of a login, or of a request in a protocol
	// other than REST. Default 16 KiB.
	MaxKeylessBodyBytes int64
	// MaxOperatorBodyBytes limits a body on the operator socket, which handles session imports. Default 1 MiB.
	MaxOperatorBodyBytes int64
	// MaxHeldBytes limits the total size of buffered request and response bodies. At the limit the slowest clients are
	// evicted first; then new bodies get 503. The process needs up to three times as much memory. The operator socket has
	// a separate budget of the same size. Requests of up to 16 KiB do not count. Default 64 MiB.
	MaxHeldBytes int64
	// SocketBudget bounds the kernel's memory for the connections. Default: no such limit.
	SocketBudget *socketbudget.Budget
	// MaxHeaderBytes limits the request line and headers; larger requests get 431 and the connection is closed. Default 16
	// KiB, to which net/http adds 4 KiB.
	MaxHeaderBytes int
	// MaxConnections limits open connections on the public listeners. A new connection evicts one that has waited long
	// for its client or its response. If all are active, the new connection is closed. Default 16,384.
	MaxConnections int
	// MaxConnectionsPerNetwork limits connections from one IPv4 /24 or IPv6 /48. Trusted proxies are exempt. Default
	// 4,096; 0 = unlimited.
	MaxConnectionsPerNetwork int

	// ReadHeaderTimeout, ReadTimeout (which includes the body) and WriteTimeout apply per request; IdleTimeout applies
	// between requests on a keep-alive connection. WriteTimeout must exceed the service's request timeout. IdleTimeout
	// must exceed the load balancer's, or it will reuse closed connections. Defaults 5 s, 15 s, 30 s, 90 s.
	ReadHeaderTimeout, ReadTimeout, WriteTimeout, IdleTimeout time.Duration
	// DrainDelay is how long Shutdown keeps serving while /readyz returns 503, so that load balancers notice first.
	// Default 2 s.
	DrainDelay time.Duration

	// Protocols are served in addition to REST, but not on the operator socket. Default: none.
	Protocols []protocol.Protocol
	// DisabledPaths maps the path of each disabled feature to a sentence that says how to enable it. It is the message
	// of a 404 at or below that path. Paths have no trailing slash. Default: none.
	DisabledPaths map[string]string
	// AdminListener moves the console, /metrics and the requests that need contract.AdminScopes from the public listener
	// to that of Server.ServeAdmin. Default false.
	AdminListener bool

	// RedisPort is this node's Redis protocol port, for the Redis URLs that the API returns to applications. RedisTLS
	// specifies that the port uses TLS. OperatorHost is the host name in those URLs if the request came over the operator
	// socket. Default: no Redis listener.
	RedisPort    int
	RedisTLS     bool
	OperatorHost string

	// Logger receives one record per request and the cause of every internal error. Default slog.Default().
	Logger *slog.Logger
	// AccessLevel is the log level for requests; 5xx responses are logged at Error. Default Info. Debug makes the hot path
	// cheaper.
	AccessLevel slog.Level
	// Registerer receives this package's metrics, and Gatherer is served at /metrics. Default: a private registry.
	Registerer prometheus.Registerer
	Gatherer   prometheus.Gatherer
}

// MaxBodyBytesForAttributes returns the MaxBodyBytes that suits the attribute limits: 16 KiB plus three times a
// session's attribute limit, because JSON can escape a two-byte character as six bytes.
func MaxBodyBytesForAttributes(l contract.AttributeLimits) int64 {
	return 3*int64(l.TotalBytes) + 16<<10
}

// DefaultConfig returns the defaults documented on the fields.
func DefaultConfig() Config {
	return Config{
		MaxBodyBytes: MaxBodyBytesForAttributes(contract.DefaultAttributeLimits()), MaxKeylessBodyBytes: 16 << 10,
		MaxOperatorBodyBytes: 1 << 20, MaxHeldBytes: 64 << 20,
		MaxHeaderBytes: 16 << 10, MaxConnections: 16384, MaxConnectionsPerNetwork: 4096,
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 15 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: 90 * time.Second,
		DrainDelay:  2 * time.Second,
	}
}

// Validate returns all configuration errors, joined.
func (c Config) Validate() error {
	return errors.Join(
		validateSettingAtLeast("max body bytes", c.MaxBodyBytes, 1024),
		validateSettingAtLeast("max keyless body bytes", c.MaxKeylessBodyBytes, 1024),
		validateSettingAtLeast("max operator body bytes", c.MaxOperatorBodyBytes, 1024),
		validateSettingAtLeast("max held bytes", c.MaxHeldBytes, 1<<20),
		validateSettingAtLeast("max header bytes", int64(c.MaxHeaderBytes), 1024),
		validateSettingAtLeast("max connections", int64(c.MaxConnections), 1),
		validateSettingAtLeast("max connections per network", int64(c.MaxConnectionsPerNetwork), 0),
		validateSettingAtLeast("read header timeout", int64(c.ReadHeaderTimeout), 1),
		validateSettingAtLeast("read timeout", int64(c.ReadTimeout), 1),
		validateSettingAtLeast("write timeout", int64(c.WriteTimeout), 1),
		validateSettingAtLeast("idle timeout", int64(c.IdleTimeout), 1),
		validateSettingAtLeast("drain delay", int64(c.DrainDelay), 0),
		c.validateTLS(), c.validateCookie(), c.validateTrustedProxies(), c.validateMetrics(), validateProtocols(c.Protocols),
	)
}

func validateSettingAtLeast(name string, value, minimum int64) error {
	if value < minimum {
		return fmt.Errorf("api: %s is %d, must be at least %d", name, value, minimum)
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

func (c Config) validateTrustedProxies() error {
	for _, p := range c.TrustedProxies {
		if !p.IsValid() {
			return errors.New("api: a trusted proxy is not a valid network: write it as 10.0.0.0/8 or 2001:db8::/32")
		}
	}
	if c.ProxyProtocol && len(c.TrustedProxies) == 0 {
		return errors.New("api: the PROXY protocol needs trusted proxies: no other peer may send it")
	}
	return nil
}

func (c Config) validateMetrics() error {
	if (c.Registerer == nil) != (c.Gatherer == nil) {
		return errors.New("api: metrics need both a registerer and a gatherer")
	}
	return nil
}

// withDefaults fills in the default logger and registry.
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

// loadTLS loads the certificate. It returns nil if none is configured.
func (c Config) loadTLS() (*tls.Config, error) {
	if c.TLSCertFile == "" {
		return nil, nil
	}
	config, err := tlsreload.ServerConfig(c.TLSCertFile, c.TLSKeyFile, c.Logger, "http/1.1")
	if err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	return config, nil
}
