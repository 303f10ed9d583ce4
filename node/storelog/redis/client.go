package redis

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// client is the part of go-redis that the store uses, for any kind of deployment.
type client interface {
	goredis.Cmdable
	Process(ctx context.Context, cmd goredis.Cmder) error
	Close() error
}

// newClient returns a client that connects lazily. It never retries; attempt.go decides what is safe to retry.
// Pipelines share the pool, so that MaxConnections counts their connections.
func newClient(c Config) client {
	switch {
	case len(c.Cluster) > 0:
		return goredis.NewClusterClient(&goredis.ClusterOptions{
			Addrs:    slices.Clone(c.Cluster), // the library appends to the slice, which other clients may share
			Username: c.User, Password: c.Password,
			Dialer: c.dial, DialTimeout: c.DialTimeout, DialerRetries: 1, ReadTimeout: c.readTimeout(),
			WriteTimeout:          c.Timeout,
			ContextTimeoutEnabled: true, PoolSize: c.MaxConnections, MaxActiveConns: c.MaxConnections, PipelinePoolSize: -1,
			PoolTimeout: c.Timeout,
			MaxRetries:  -1, DisableRoutingPolicies: true, DisableIdentity: true,
			MaintNotificationsConfig: disabledMaintNotifications(),
		})
	case c.Sentinel.Master != "":
		return goredis.NewFailoverClient(&goredis.FailoverOptions{
			MasterName: c.Sentinel.Master, SentinelAddrs: c.Sentinel.Addresses, SentinelUsername: c.Sentinel.User,
			SentinelPassword: c.Sentinel.Password,
			Username:         c.User, Password: c.Password, DB: c.Database,
			Dialer: c.dial, DialTimeout: c.DialTimeout, DialerRetries: 1, ReadTimeout: c.readTimeout(),
			WriteTimeout:          c.Timeout,
			ContextTimeoutEnabled: true, PoolSize: c.MaxConnections, MaxActiveConns: c.MaxConnections, PipelinePoolSize: -1,
			PoolTimeout: c.Timeout,
			MaxRetries:  -1, DisableIdentity: true,
		})
	}
	return goredis.NewClient(&goredis.Options{
		Addr: c.Address, Username: c.User, Password: c.Password, DB: c.Database,
		Dialer: c.dial, DialTimeout: c.DialTimeout, DialerRetries: 1, ReadTimeout: c.readTimeout(), WriteTimeout: c.Timeout,
		ContextTimeoutEnabled: true, PoolSize: c.MaxConnections, MaxActiveConns: c.MaxConnections, PipelinePoolSize: -1,
		PoolTimeout: c.Timeout,
		MaxRetries:  -1, DisableIdentity: true, MaintNotificationsConfig: disabledMaintNotifications(),
	})
}

// readTimeout bounds the wait for a reply. WAIT alone takes up to Timeout.
func (c Config) readTimeout() time.Duration {
	if c.WaitReplicas > 0 {
		return 2 * c.Timeout
	}
	return c.Timeout
}

// disabledMaintNotifications disables a vendor-specific handshake.
func disabledMaintNotifications() *maintnotifications.Config {
	return &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
}

// dialError means that no connection was established, so nothing was sent.
type dialError struct{ cause error }

func (e *dialError) Error() string { return fmt.Sprintf("connect to Redis: %v", e.cause) }

func (e *dialError) Unwrap() error { return e.cause }

func (c Config) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.DialTimeout)
	defer cancel()
	plain := &net.Dialer{}
	var conn net.Conn
	var err error
	if c.TLS == nil {
		conn, err = plain.DialContext(ctx, network, address)
	} else {
		conn, err = (&tls.Dialer{NetDialer: plain, Config: c.TLS}).DialContext(ctx, network, address)
	}
	if err != nil {
		return nil, &dialError{err}
	}
	return conn, nil
}
