package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"
)

// Config configures a Link. Open copies it. A zero limit selects its default.
type Config struct {
	// Listen is the host:port to listen on, "127.0.0.1:0" in tests. Default: none, for a node that has no peers.
	Listen string
	// Listener is already bound to Listen. Close closes it. Default: Open binds the port.
	Listener net.Listener
	// Advertise is the host:port that others dial. Default: the listener's address.
	Advertise string
	// Identity is called on every handshake, because the cluster id is set at bootstrap. It must not block. Required.
	Identity func() Identity
	// AllowBeforeJoin is called when this node has no cluster id and a peer requests PurposeRaft or PurposeRPC. It admits
	// peers that already count this node as a member. It must check the peer's cluster id and must not block. Default:
	// reject all.
	AllowBeforeJoin func(remote Identity, p ConnPurpose) bool

	// TLS names the operator's certificates for authenticating peers. Both sides' certificates must be signed by the CA
	// and have the SAN node.<ClusterName>. If nil, peers authenticate with the gossip key, over TLS 1.3 with self-signed
	// certificates.
	TLS *TLSFiles
	// ClusterName is the cluster name expected in certificates. Required with TLS.
	ClusterName string
	// GossipKey, of at least 16 bytes, authenticates both sides if TLS is nil. It is then required for listening, unless
	// GossipKeys is set.
	GossipKey []byte
	// GossipKeys, if set, replaces GossipKey and is called on every handshake. This node authenticates with the first key
	// and accepts any of them, so keys can be rotated. It must not block.
	GossipKeys func() [][]byte
	// KeysFrom names the file or setting that holds this node's gossip keys, for error messages. Default: the names of the
	// settings.
	KeysFrom string

	// Logger receives rejected handshakes and lost connections. Default: discard.
	Logger *slog.Logger
	// Dial opens the underlying TCP connection, for fault injection. Default: net.Dialer with keep-alive.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// HandshakeTimeout limits the TLS handshake and, separately, the peer handshake that follows it. Default 5 s.
	HandshakeTimeout time.Duration
	// DialTimeout limits the TCP connect. Concurrent callers share one attempt. Default 2 s.
	DialTimeout time.Duration
	// DialBackoff is how long a dial error is cached; calls fail immediately during that time. Default and maximum 50 ms,
	// because more would delay the first call to a peer that has just recovered.
	DialBackoff time.Duration
	// CallTimeout applies to calls whose context has no deadline. Default 30 s.
	CallTimeout time.Duration
	// PingInterval is how often a silent connection is pinged. Four intervals without a response close it. Default 1 s.
	PingInterval time.Duration
	// MaxFrameBytes limits one request or response, including its header. Default 16 MiB.
	MaxFrameBytes int
	// MaxInFlight limits the pending calls on one connection. Beyond it, callers wait and a server rejects calls as not
	// executed. Default 4096.
	MaxInFlight int
	// MaxConns limits accepted connections, including those still in the handshake. Default 1024.
	MaxConns int
}

// TLSFiles names PEM files. They are reloaded when they change; existing connections are not affected.
type TLSFiles struct {
	CA   string // certificates that sign the peers' certificates
	Cert string // this node's certificate, with its intermediates
	Key  string // its private key
}

// Defaults and bounds of the limits above.
const (
	defaultHandshakeTimeout = 5 * time.Second
	defaultDialTimeout      = 2 * time.Second
	maxDialBackoff          = 50 * time.Millisecond
	defaultCallTimeout      = 30 * time.Second
	defaultPingInterval     = time.Second
	defaultMaxFrameBytes    = 16 << 20
	minMaxFrameBytes        = 4 << 10
	minKeyBytes             = 16
	defaultMaxInFlight      = 4096
	defaultMaxConns         = 1024
)

// Validate returns an error for the first invalid setting.
func (c Config) Validate() error {
	if c.Identity == nil {
		return errors.New("link: Identity is required")
	}
	if _, _, err := net.SplitHostPort(c.Listen); c.Listen != "" && err != nil {
		return fmt.Errorf("link: listen address %q: want host:port", c.Listen)
	}
	if c.Advertise != "" {
		if _, _, err := net.SplitHostPort(c.Advertise); err != nil {
			return fmt.Errorf("link: advertise address %q: want host:port", c.Advertise)
		}
	}
	if c.TLS != nil && c.ClusterName == "" {
		return errors.New("link: TLS needs the cluster name, which the certificates must name as node.<cluster name>")
	}
	if c.Listen != "" && c.TLS == nil && c.GossipKeys == nil && c.GossipKey == nil {
		return errors.New("link: peers need credentials: set TLS or a gossip key")
	}
	if c.GossipKey != nil && len(c.GossipKey) < minKeyBytes {
		return fmt.Errorf("link: the gossip key has %d bytes, the minimum is %d", len(c.GossipKey), minKeyBytes)
	}
	if c.MaxFrameBytes != 0 && c.MaxFrameBytes < minMaxFrameBytes {
		return fmt.Errorf("link: MaxFrameBytes is %d, the minimum is %d", c.MaxFrameBytes, minMaxFrameBytes)
	}
	return nil
}

// withDefaults returns c with every absent setting filled in.
func (c Config) withDefaults() Config {
	orDuration := func(v *time.Duration, d time.Duration) {
		if *v <= 0 {
			*v = d
		}
	}
	orInt := func(v *int, d int) {
		if *v <= 0 {
			*v = d
		}
	}
	orDuration(&c.HandshakeTimeout, defaultHandshakeTimeout)
	orDuration(&c.DialTimeout, defaultDialTimeout)
	orDuration(&c.DialBackoff, maxDialBackoff)
	c.DialBackoff = min(c.DialBackoff, maxDialBackoff)
	orDuration(&c.CallTimeout, defaultCallTimeout)
	orDuration(&c.PingInterval, defaultPingInterval)
	orInt(&c.MaxFrameBytes, defaultMaxFrameBytes)
	orInt(&c.MaxInFlight, defaultMaxInFlight)
	orInt(&c.MaxConns, defaultMaxConns)
	if c.KeysFrom == "" {
		c.KeysFrom = "the setting gossip.keys or gossip.keys_file"
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Dial == nil {
		c.Dial = dialTCP
	}
	return c
}
