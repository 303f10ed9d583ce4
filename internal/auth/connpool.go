package auth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-ldap/ldap/v3"
	"github.com/jackc/puddle/v2"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxIdleTime is how long an idle connection is kept. Directories and firewalls drop them after a few minutes.
	maxIdleTime = time.Minute
	// waitersPerConnection limits the logins waiting for a connection, so that a slow directory cannot exhaust memory.
	waitersPerConnection = 32
)

// ldapServer is one address of a directory.
type ldapServer struct {
	host, port string
	tls        bool // implicit TLS (ldaps)
	startTLS   bool
}

func (s ldapServer) address() string { return net.JoinHostPort(s.host, s.port) }

// directoryConn is a slot of the LDAP connection pool. It connects only when used, because only the caller knows which
// server to try, and for how long. Reuse is safe because every login starts with a bind: a successful bind replaces the
// connection's identity and a failed one makes it anonymous (RFC 4511 4.2.1).
type directoryConn struct {
	raw     net.Conn     // closing it interrupts every wait
	limited *limitedConn // above TLS
	ldap    *ldap.Conn   // nil = not connected
}

func (c *directoryConn) close() {
	if c.ldap != nil {
		c.raw.Close()
		c.ldap.Close()
		*c = directoryConn{}
	}
}

// connPool bounds and reuses the connections to a directory, and fails over between its servers.
type connPool struct {
	servers   []ldapServer
	preferred atomic.Int32 // index of the last server that responded; tried first
	tls       *tls.Config
	dial      func(ctx context.Context, network, address string) (net.Conn, error)

	slots      *puddle.Pool[*directoryConn]
	callers    atomic.Int64 // number of callers that hold a slot or wait for one
	maxCallers int64
}

func newConnPool(c DirectoryConfig, servers []ldapServer) (*connPool, error) {
	p := &connPool{
		servers: servers, tls: cmp.Or(c.TLS, &tls.Config{MinVersion: tls.VersionTLS12}), dial: c.Dial,
		maxCallers: int64(c.MaxConnections) * (1 + waitersPerConnection),
	}
	if p.dial == nil {
		p.dial = (&net.Dialer{}).DialContext
	}
	var err error
	p.slots, err = puddle.NewPool(&puddle.Config[*directoryConn]{
		Constructor: func(context.Context) (*directoryConn, error) { return &directoryConn{}, nil },
		Destructor:  (*directoryConn).close,
		MaxSize:     int32(c.MaxConnections),
	})
	return p, err
}

// withConn runs f on a connection, within ctx. If the server does not respond, f is retried on a new connection to each
// server in turn, so it must be safe to call repeatedly.
func (p *connPool) withConn(ctx context.Context, f func(*ldap.Conn) error) error {
	defer p.callers.Add(-1)
	if p.callers.Add(1) > p.maxCallers {
		return &session.Error{
			Code: session.CodeOverloaded, RetryAfter: retryAfter, Message: "too many logins are waiting for a directory",
		}
	}
	slot, err := p.slots.Acquire(ctx)
	if err != nil {
		return fmt.Errorf("wait for a connection to the directory: %w", err)
	}
	defer slot.Release()
	c := slot.Value()
	var pooledErr error
	if c.ldap != nil && !c.ldap.IsClosing() && slot.IdleDuration() < maxIdleTime {
		attemptCtx, cancel := withShareOfTimeout(ctx, len(p.servers))
		pooledErr = c.run(attemptCtx, f)
		cancel()
		if !errors.Is(pooledErr, errNoResponse) || ctx.Err() != nil {
			return pooledErr
		}
	}
	c.close()
	err = p.withNewConn(ctx, c, f)
	if errors.Is(err, errNoResponse) {
		return errors.Join(pooledErr, err) // either may be ErrTimedOut
	}
	return err
}

// withNewConn tries the servers in turn. Each gets an equal share of the remaining time, so that a blackholed or hung
// server cannot use up the login's timeout.
func (p *connPool) withNewConn(ctx context.Context, c *directoryConn, f func(*ldap.Conn) error) error {
	var errs []error
	begin := int(p.preferred.Load())
	for i := range p.servers {
		at := (begin + i) % len(p.servers)
		attemptCtx, cancel := withShareOfTimeout(ctx, len(p.servers)-i)
		err := p.withServerConn(attemptCtx, p.servers[at], c, f)
		cancel()
		if !errors.Is(err, errNoResponse) {
			p.preferred.Store(int32(at))
			return err
		}
		errs = append(errs, fmt.Errorf("query %s: %w", p.servers[at].address(), err))
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

func (p *connPool) withServerConn(ctx context.Context, s ldapServer, c *directoryConn, f func(*ldap.Conn) error) error {
	opened, err := p.connectToServer(ctx, s)
	if err != nil {
		return fmt.Errorf("%w: connect: %w", errNoResponse, err)
	}
	*c = *opened
	return c.run(ctx, f)
}

// errNoResponse means that an LDAP server was unreachable or unavailable, rather than rejecting the login, so another
// server should be tried.
var errNoResponse = errors.New("the directory is not responding")

// run calls f, and closes the connection if it is no longer usable.
func (c *directoryConn) run(ctx context.Context, f func(*ldap.Conn) error) error {
	raw := c.raw
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	c.limited.resetLimit()
	err := f(c.ldap)
	inTime := stop()
	if c.limited.hasExceededLimit() { // another server would send the same
		c.close()
		return errLookupTooLarge()
	}
	broken := err != nil && (!inTime || c.ldap.IsClosing() || isUnavailable(err))
	noResponse := broken && !errors.Is(err, ErrRejected)
	if !inTime || noResponse || c.ldap.IsClosing() {
		c.close()
	}
	switch {
	case !noResponse:
		return err
	case !inTime:
		return fmt.Errorf("%w: %w: %w", errNoResponse, ErrTimedOut, context.Cause(ctx))
	}
	return fmt.Errorf("%w: %w", errNoResponse, err)
}

// isUnavailable reports whether err is a client-side error, or the result code of a busy, unavailable or broken server.
func isUnavailable(err error) bool {
	response, ok := errors.AsType[*ldap.Error](err)
	if !ok {
		return false
	}
	switch response.ResultCode {
	case ldap.LDAPResultBusy, ldap.LDAPResultUnavailable, ldap.LDAPResultOperationsError, ldap.LDAPResultOther:
		return true
	}
	return response.ResultCode >= ldap.ErrorNetwork
}

// withShareOfTimeout returns a context with 1/n of the time that ctx has left.
func withShareOfTimeout(ctx context.Context, shares int) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok || shares == 1 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(deadline)/time.Duration(shares))
}
