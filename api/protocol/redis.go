package protocol

import (
	"net"
	"net/url"
	"strconv"

	"github.com/hydrastore/hydrastore/session"
)

// RedisEndpoint is the node's Redis protocol listener, as the sender of a request can reach it.
type RedisEndpoint struct {
	Host string
	Port int // 0 = the Redis protocol is disabled
	TLS  bool
}

// URL returns the URL for an application's session library, which contains the key; "" if the protocol is disabled.
func (e RedisEndpoint) URL(a session.ApplicationWithKey) string {
	if e.Port == 0 {
		return ""
	}
	address := url.URL{
		Scheme: "redis", User: url.UserPassword(a.Name, a.Key.Reveal()),
		Host: net.JoinHostPort(e.Host, strconv.Itoa(e.Port)),
	}
	if e.TLS {
		address.Scheme = "rediss"
	}
	return address.String()
}
