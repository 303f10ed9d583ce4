package redis

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const maxPrefixBytes = 64

// MaxAddresses bounds the configured addresses of Sentinels or cluster members. The remaining members are discovered.
const MaxAddresses = 64

// Permissions are the ACL SETUSER rules that the Redis user needs, in addition to ~PREFIX:* for the keys.
// ClusterPermissions are also needed in a Redis Cluster.
const (
	Permissions        = "+@connection +eval +evalsha +get +getrange +set +del +zadd +zrem +zrangebylex +time +info"
	ClusterPermissions = "+cluster|slots"
)

// WaitPermissions are also needed with Config.WaitReplicas.
const WaitPermissions = "+pexpire +wait"

// MaxWaitReplicas bounds Config.WaitReplicas.
const MaxWaitReplicas = 16

// Config describes the connection to Redis. Exactly one of Address, Sentinel and Cluster must be set.
type Config struct {
	Address  string   // host:port of a standalone server
	Sentinel Sentinel // a master monitored by Sentinels
	Cluster  []string // host:port of some members of a cluster

	User     string // "" = Redis's default user
	Password string // "" = none; a secret
	Database int    // 0 in a cluster

	// TLS applies to all connections, including those to Sentinels; nil = none. The server name is taken from each
	// address.
	TLS *tls.Config

	// WaitReplicas is how many replicas (per master in a cluster) must have the data before a write is acknowledged or a
	// read returns. More replicas survive more failovers, but every call costs a round trip to the slowest, and the store
	// is unavailable if too few are connected. Default 0: a failover may undo acknowledged writes.
	WaitReplicas int
	// Prefix starts every key. Default: "hydrastore". Deployments that share a server need different ones.
	Prefix string
	// DialTimeout bounds connection setup, including TLS and authentication. Default: 1s.
	DialTimeout time.Duration
	// Timeout bounds one command and, separately, the wait for replicas. A longer one tolerates a slow server but delays
	// failures when it is down. Default: 1s.
	Timeout time.Duration
	// MaxConnections bounds the connections per server. Default: 64.
	MaxConnections int
	// HealthInterval is the time between health checks. Default: 500ms.
	HealthInterval time.Duration
	// Logger receives messages for operators; nil = none.
	Logger *slog.Logger
}

// Sentinel identifies a master monitored by Redis Sentinel.
type Sentinel struct {
	Master    string // the master's name; "" = no Sentinels
	Addresses []string
	User      string // for the Sentinels
	Password  string // for the Sentinels; a secret
}

func (c Config) withDefaults() Config {
	c.Prefix = cmp.Or(c.Prefix, "hydrastore")
	c.DialTimeout = cmp.Or(c.DialTimeout, time.Second)
	c.Timeout = cmp.Or(c.Timeout, time.Second)
	c.MaxConnections = cmp.Or(c.MaxConnections, 64)
	c.HealthInterval = cmp.Or(c.HealthInterval, 500*time.Millisecond)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// logRiskySettings logs risky settings at each start.
func (c Config) logRiskySettings() {
	if c.WaitReplicas == 0 && (c.Sentinel.Master != "" || len(c.Cluster) > 0) {
		c.Logger.Warn("a failover of Redis can undo acknowledged logins and logouts: set storage.wait_replicas")
	}
	switch {
	case c.TLS == nil && !c.isLoopback():
		c.Logger.Warn("sessions travel to Redis in the clear: set storage.options.ssl, unless the network is closed")
	case c.TLS != nil && c.TLS.InsecureSkipVerify:
		c.Logger.Warn(
			"Redis's certificate is NOT VERIFIED (storage.options.ssl_verify: false): an attacker on the network can read " +
				"and change every session",
		)
	}
}

// isLoopback reports whether all configured servers are on loopback addresses.
func (c Config) isLoopback() bool {
	for _, address := range slices.Concat([]string{c.Address}, c.Cluster, c.Sentinel.Addresses) {
		host, _, _ := net.SplitHostPort(address)
		ip, err := netip.ParseAddr(host)
		if address != "" && host != "localhost" && (err != nil || !ip.IsLoopback()) {
			return false
		}
	}
	return true
}

// Validate checks the settings without connecting. It returns a *session.Error with the name of the setting as its
// field.
func (c Config) Validate() error {
	modes := 0
	for _, set := range []bool{c.Address != "", c.Sentinel.Master != "" || len(c.Sentinel.Addresses) > 0,
		len(c.Cluster) > 0} {
		if set {
			modes++
		}
	}
	switch {
	case modes != 1:
		return session.Invalid("host", "one of a host, Sentinels and a cluster is needed")
	case c.Sentinel.Master == "" && len(c.Sentinel.Addresses) > 0:
		return session.Invalid("sentinel.master", "the Sentinels need the name of the master that they monitor")
	case c.Sentinel.Master != "" && len(c.Sentinel.Addresses) == 0:
		return session.Invalid("sentinel.addresses", "the master's name needs the addresses of the Sentinels that monitor it")
	case len(c.Sentinel.Addresses) > MaxAddresses:
		return session.Invalid("sentinel.addresses", "at most %d addresses", MaxAddresses)
	case len(c.Cluster) > MaxAddresses:
		return session.Invalid("cluster", "at most %d addresses; the other members are discovered", MaxAddresses)
	case c.Database < 0:
		return session.Invalid("database", "must not be negative")
	case len(c.Cluster) > 0 && c.Database != 0:
		return session.Invalid("database", "must be 0 in a Redis Cluster")
	case c.WaitReplicas < 0 || c.WaitReplicas > MaxWaitReplicas:
		return session.Invalid(
			"wait_replicas",
			"a number from 0 to %d is needed here, this is %d",
			MaxWaitReplicas,
			c.WaitReplicas,
		)
	case c.User != "" && c.Password == "":
		return session.Invalid("user", "a user needs a password")
	case c.Sentinel.User != "" && c.Sentinel.Password == "":
		return session.Invalid("sentinel.user", "a user needs a password")
	case strings.ContainsAny(c.Prefix, "{}*?[]\\ \n\r\t") || len(c.Prefix) > maxPrefixBytes:
		return session.Invalid(
			"prefix",
			"a prefix has at most %d bytes, no spaces, braces, brackets, asterisks and question marks",
			maxPrefixBytes,
		)
	}
	return nil
}
