package redis

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
	"github.com/hydrastore/hydrastore/internal/tlsreload"
)

// Config is copied by New and not changed afterwards. Start from DefaultConfig.
type Config struct {
	// TLSCertFile and TLSKeyFile (PEM) enable TLS 1.2 and 1.3. Set both or neither. They are reloaded when they change.
	TLSCertFile, TLSKeyFile string
	// TrustedProxies are load balancers, which are exempt from MaxConnectionsPerNetwork.
	TrustedProxies []netip.Prefix

	// MaxConnections limits open connections. A new one evicts the one that has waited longest without AUTH. An eighth,
	// at most 256, is kept for such connections. If the rest is in use, AUTH closes a long-idle connection of the
	// application that has the most. Up to MaxConnections further ones, at most 4,096, wait for a slot. Default 16,384.
	MaxConnections int
	// MaxConnectionsPerNetwork limits the connections without AUTH from one IPv4 /24 or IPv6 /48. Default 4,096;
	// 0 = unlimited.
	MaxConnectionsPerNetwork int
	// MaxCommandBytes bounds one command, counting 16 more bytes for each argument. A longer one is skipped and gets the
	// error TOOLARGE. Default 8 MiB.
	MaxCommandBytes int
	// MaxHeldBytes bounds the memory of all connections beyond 8 KiB each: commands, MULTI queues, watches, subscriptions,
	// read-ahead, and unsent replies and messages. One application gets at most half of what the others leave free. At the
	// limit, commands get the error OOM and clients that do not read are disconnected. At least twice MaxCommandBytes;
	// default 64 MiB.
	MaxHeldBytes int64

	// LoginTimeout limits the time from connecting to AUTH, ReadTimeout the time from a command's first byte to its last,
	// and WriteTimeout a write to a client that does not read. Defaults 10 s, 15 s, 30 s.
	LoginTimeout, ReadTimeout, WriteTimeout time.Duration
	// RequestTimeout bounds each call of the service, which may have a shorter one. Default 4 s, so that the
	// error arrives before the 5 s timeout of client libraries. The service waits longer for a pop that it has sent.
	RequestTimeout time.Duration
	// IdleTimeout closes connections that send no commands. Default 0 = never, as in Redis: some libraries fail the first
	// request after such a close.
	IdleTimeout time.Duration
	// DrainDelay is how long Shutdown keeps serving, so that load balancers notice first. Default 2 s.
	DrainDelay time.Duration
	// SubscriptionLease is how long the cluster still counts the subscribers of a failed node, and how long a node
	// without a quorum keeps them. It must be equal on all nodes. At least 3 s; default 15 s.
	SubscriptionLease time.Duration
	// SlowCommand is the duration from which a command enters its application's SLOWLOG. Default 10 ms, as in Redis.
	SlowCommand time.Duration

	// HeapGapBytes returns the free memory between the objects of Go's heap if that endangers the node's memory limit,
	// and otherwise 0. An application whose connections can retain half of that then loses the largest ones.
	// Default nil = never.
	HeapGapBytes func() int64
	// SocketBudget bounds the kernel's memory for the connections. Default: no such limit.
	SocketBudget *socketbudget.Budget
	// MemoryBudget bounds the stacks and buffers of the connections, which MaxHeldBytes omits. Default: no such limit.
	MemoryBudget *socketbudget.HeapBudget
	// Subnets receives the subnets from which applications authenticate. Default: a private record.
	Subnets *fairqueue.AuthenticatedSubnets

	// Logger receives warnings and errors. Default slog.Default().
	Logger *slog.Logger
	// Registerer receives this package's metrics. Default: a private registry.
	Registerer prometheus.Registerer
}

// DefaultConfig returns the defaults documented on the fields.
func DefaultConfig() Config {
	return Config{
		MaxConnections: 16384, MaxConnectionsPerNetwork: 4096,
		MaxCommandBytes: 8 << 20, MaxHeldBytes: 64 << 20,
		LoginTimeout: 10 * time.Second, ReadTimeout: 15 * time.Second, WriteTimeout: 30 * time.Second,
		RequestTimeout: 4 * time.Second, DrainDelay: 2 * time.Second, SubscriptionLease: 15 * time.Second,
		SlowCommand: 10 * time.Millisecond,
	}
}

// Validate returns all configuration errors, joined.
func (c Config) Validate() error {
	err := errors.Join(
		validateSettingAtLeast("max connections", int64(c.MaxConnections), 1),
		validateSettingAtLeast("max connections per network", int64(c.MaxConnectionsPerNetwork), 0),
		validateSettingAtLeast("max command bytes", int64(c.MaxCommandBytes), resp.BufferSize),
		validateSettingAtLeast("max held bytes", c.MaxHeldBytes, 2*int64(c.MaxCommandBytes)),
		validateSettingAtLeast("login timeout", int64(c.LoginTimeout), 1),
		validateSettingAtLeast("read timeout", int64(c.ReadTimeout), 1),
		validateSettingAtLeast("write timeout", int64(c.WriteTimeout), 1),
		validateSettingAtLeast("request timeout", int64(c.RequestTimeout), 1),
		validateSettingAtLeast("idle timeout", int64(c.IdleTimeout), 0),
		validateSettingAtLeast("slow command", int64(c.SlowCommand), 1),
		validateSettingAtLeast("drain delay", int64(c.DrainDelay), 0),
		validateSettingAtLeast("subscription lease", int64(c.SubscriptionLease), int64(renewalsPerLease*checkInterval)),
	)
	if (c.TLSCertFile == "") != (c.TLSKeyFile == "") {
		err = errors.Join(err, errors.New("redis protocol: TLS needs both a certificate file and a key file"))
	}
	return err
}

func validateSettingAtLeast(name string, value, minimum int64) error {
	if value < minimum {
		return fmt.Errorf("redis protocol: %s is %d, must be at least %d", name, value, minimum)
	}
	return nil
}

// withDefaults fills in the default logger and registry.
func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Registerer == nil {
		c.Registerer = prometheus.NewRegistry()
	}
	return c
}

// loadTLS loads the certificate. It returns nil if none is configured.
func (c Config) loadTLS() (*tls.Config, error) {
	if c.TLSCertFile == "" {
		return nil, nil
	}
	config, err := tlsreload.ServerConfig(c.TLSCertFile, c.TLSKeyFile, c.Logger)
	if err != nil {
		return nil, fmt.Errorf("redis protocol: %w", err)
	}
	return config, nil
}

func (c Config) isTrustedProxy(address netip.Addr) bool {
	for _, p := range c.TrustedProxies {
		if p.Contains(address) {
			return true
		}
	}
	return false
}
