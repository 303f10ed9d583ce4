package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
)

// TimingProfile is a set of gossip timers.
type TimingProfile string

// Timing profiles for failure detection. With three nodes, a failure is detected after about 4 s (LAN), 30 s (WAN) or 2
// s (Loopback).
const (
	LAN      TimingProfile = "lan"      // one data center; the default
	WAN      TimingProfile = "wan"      // several data centers: slower, fewer false positives
	Loopback TimingProfile = "loopback" // all nodes on one machine: fast, not for real networks
)

// Limits of a pool.
const (
	MaxMetaBytes  = memberlist.MetaMaxSize  // 512
	MaxLabelBytes = memberlist.LabelMaxSize // 255
	maxNameBytes  = 128
	maxKeys       = 16
	// deadNodeReclaim is how long a dead node's name stays bound to its address. After that the node may return at another
	// one.
	deadNodeReclaim = 30 * time.Second
)

// Config is copied by Start.
type Config struct {
	// Name is the node id, unique in the pool. Required.
	Name string
	// BindAddr is the host:port of the UDP and TCP sockets. Port 0 picks a free port. Required.
	BindAddr string
	// AdvertiseAddr is the host:port that other nodes use. A host name is resolved once, at Start. Port 0 means the bound
	// port. Default: the bound address, or a private address of this machine if all interfaces are bound.
	AdvertiseAddr string
	// Label is the cluster id. Pools with different labels never merge. Required.
	Label string
	// Keyring holds AES keys of 16, 24 or 32 bytes: the first encrypts, any decrypts. Required, because plaintext is
	// neither sent nor accepted.
	Keyring [][]byte
	// Meta is broadcast to all members. It is at most MaxMetaBytes long.
	Meta []byte
	// Profile sets the timers. Default LAN.
	Profile TimingProfile
	// LookupIP returns at least one address of a host name, or an error. Default: the system's resolver.
	LookupIP func(ctx context.Context, host string) ([]netip.Addr, error)
	// Logger receives memberlist's lines. Default: discarded.
	Logger *slog.Logger
}

// Validate returns an error for the first invalid setting. Its errors never contain a key.
func (c Config) Validate() error {
	switch {
	case c.Name == "" || len(c.Name) > maxNameBytes:
		return fmt.Errorf("gossip: node name has %d bytes, want 1 to %d", len(c.Name), maxNameBytes)
	case c.Label == "":
		return errors.New("gossip: the label is required: without the cluster id as label two clusters could merge")
	case len(c.Label) > MaxLabelBytes:
		return fmt.Errorf("gossip: the label has %d bytes, the maximum is %d", len(c.Label), MaxLabelBytes)
	case len(c.Meta) > MaxMetaBytes:
		return fmt.Errorf("gossip: the node's meta data has %d bytes, at most %d are possible", len(c.Meta), MaxMetaBytes)
	case len(c.Keyring) == 0:
		return errors.New("gossip: a key is required")
	case len(c.Keyring) > maxKeys:
		return fmt.Errorf("gossip: %d keys, the maximum is %d", len(c.Keyring), maxKeys)
	case c.Profile != "" && c.Profile != LAN && c.Profile != WAN && c.Profile != Loopback:
		return fmt.Errorf("gossip: profile %q, want %s, %s or %s", c.Profile, LAN, WAN, Loopback)
	}
	for i, key := range c.Keyring {
		if err := ValidateKey(key); err != nil {
			return fmt.Errorf("gossip: key %d of %d: %w", i+1, len(c.Keyring), err)
		}
	}
	return nil
}

// profileDefaults returns memberlist's settings for the profile.
func (c Config) profileDefaults() *memberlist.Config {
	switch c.Profile {
	case WAN:
		return memberlist.DefaultWANConfig()
	case Loopback:
		m := memberlist.DefaultLocalConfig()
		m.ProbeInterval, m.ProbeTimeout = 500*time.Millisecond, 250*time.Millisecond
		m.GossipInterval = 50 * time.Millisecond
		m.PushPullInterval = 5 * time.Second
		return m
	}
	return memberlist.DefaultLANConfig()
}

// memberlistConfig resolves the addresses and returns memberlist's settings, without the delegates.
func (c Config) memberlistConfig(ctx context.Context) (*memberlist.Config, error) {
	m := c.profileDefaults()
	m.Name, m.Label = c.Name, c.Label
	m.DeadNodeReclaimTime = deadNodeReclaim
	m.MsgpackUseNewTimeFormat = true
	m.EnableCompression = false // its messages are small, and compressing one allocates 64 KiB
	m.RequireNodeNames = false
	bind, err := c.resolveTCPAddr(ctx, c.BindAddr)
	if err != nil {
		return nil, fmt.Errorf("gossip: bind address: %w", err)
	}
	m.BindAddr, m.BindPort = bind.IP.String(), bind.Port
	m.AdvertiseAddr, m.AdvertisePort = "", bind.Port
	if c.AdvertiseAddr == "" {
		if bind.IP.IsUnspecified() && bind.IP.To4() == nil {
			return nil, fmt.Errorf("gossip: bound to %s: other nodes need an address, set the advertised one", c.BindAddr)
		}
		return m, nil
	}
	advertise, err := c.resolveTCPAddr(ctx, c.AdvertiseAddr)
	if err != nil {
		return nil, fmt.Errorf("gossip: advertise address: %w", err)
	}
	m.AdvertiseAddr = advertise.IP.String()
	switch {
	case advertise.Port == 0:
	case bind.Port == 0: // memberlist would advertise the port it finds
		return nil, fmt.Errorf("gossip: advertised port %d needs a fixed bind port", advertise.Port)
	default:
		m.AdvertisePort = advertise.Port
	}
	return m, nil
}

// resolveTCPAddr resolves host:port to an IP address, because memberlist would treat a host name as "all interfaces".
// An empty host is 0.0.0.0.
func (c Config) resolveTCPAddr(ctx context.Context, hostPort string) (*net.TCPAddr, error) {
	host, portText, err := net.SplitHostPort(hostPort)
	if err != nil {
		return nil, fmt.Errorf("%q: want host:port", hostPort)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("%q: want a port from 0 to 65535", hostPort)
	}
	if host == "" {
		host = "0.0.0.0"
	}
	if ip := net.ParseIP(host); ip != nil {
		return &net.TCPAddr{IP: ip, Port: int(port)}, nil
	}
	var ips []netip.Addr
	if c.LookupIP != nil {
		ips, err = c.LookupIP(ctx, host)
	} else {
		ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	}
	if err != nil {
		return nil, fmt.Errorf("resolve %s: %w", host, err)
	}
	best := ips[0]
	for _, ip := range ips {
		if ip.Unmap().Is4() { // prefer IPv4, which other nodes most likely reach
			best = ip
			break
		}
	}
	return &net.TCPAddr{IP: best.Unmap().AsSlice(), Port: int(port)}, nil
}
