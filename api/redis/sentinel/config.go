package sentinel

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

// Config is copied by New and not changed afterwards. Start from DefaultConfig.
type Config struct {
	// MasterName is the name for which clients ask; see ValidateMasterName. Default "hydrastore".
	MasterName string
	// RedisAddress is the host:port at which clients reach this node's Redis port. Required.
	RedisAddress string
	// TLSCertFile and TLSKeyFile (PEM) enable TLS, also for the probes of peers. Set both or neither. They are reloaded
	// when they change.
	TLSCertFile, TLSKeyFile string
	// Connections limits the open connections. At a limit, a new one evicts a long-idle one that is not protected by an
	// application's key. A key protects up to half of them. Default: 4,096 in total.
	Connections connlimit.Limits
	// MaxStaleness is how long the node may be without a quorum before it sends its clients away. It must exceed the
	// duration of an election. Default 3 s.
	MaxStaleness time.Duration
	// CloseRedisConnections closes the connections of this node's Redis port, because most clients ask a Sentinel only
	// after a disconnect. It is called repeatedly while the node cannot serve requests, and must not block. Required.
	CloseRedisConnections func()

	// Logger receives changes of the state of this node and its peers. Default slog.Default().
	Logger *slog.Logger
	// Registerer receives this package's metrics. Default: a private registry.
	Registerer prometheus.Registerer
}

// DefaultConfig returns the defaults documented on the fields.
func DefaultConfig() Config {
	return Config{
		MasterName: "hydrastore", Connections: connlimit.Limits{Total: 4096, BoundOutput: true},
		MaxStaleness: 3 * time.Second, Logger: slog.Default(), Registerer: prometheus.NewRegistry(),
	}
}

// Validate returns the first configuration error.
func (c Config) Validate() error {
	switch _, _, err := net.SplitHostPort(c.RedisAddress); {
	case err != nil:
		return fmt.Errorf("address of the Redis port: %w", err)
	case (c.TLSCertFile == "") != (c.TLSKeyFile == ""):
		return errors.New("TLS needs both a certificate file and a key file")
	case c.Connections.Total < 1 || c.MaxStaleness <= 0:
		return errors.New("the connection limit and the max staleness must be positive")
	case c.CloseRedisConnections == nil:
		return errors.New("CloseRedisConnections is required")
	}
	return ValidateMasterName(c.MasterName)
}

// masterNamePattern has the characters that the configuration file of Redis Sentinel documents.
var masterNamePattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,128}$`)

// ValidateMasterName accepts 1 to 128 ASCII letters, digits, '.', '_' and '-'.
func ValidateMasterName(name string) error {
	if !masterNamePattern.MatchString(name) {
		return errors.New("a master name has 1 to 128 letters, digits, '.', '_' and '-'")
	}
	return nil
}
