package api

import (
	"errors"
	"net"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
)

// withProxyProtocol wraps l so that connections from trusted proxies report the client address from their PROXY
// protocol v2 header. The header is mandatory: otherwise a proxy that sends none would forward headers forged by its
// clients. Other connections are left unchanged, so a PROXY header on them is invalid HTTP.
func withProxyProtocol(l net.Listener, a httpx.AddressResolver, headerTimeout time.Duration) net.Listener {
	return &proxyproto.Listener{
		Listener: l, ReadHeaderTimeout: headerTimeout, ValidateHeader: validateProxyHeader,
		ConnPolicy: func(c proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
			if a.IsTrustedProxy(httpx.PeerAddr(c.Upstream.String())) {
				return proxyproto.REQUIRE, nil
			}
			return proxyproto.SKIP, nil
		},
	}
}

// validateProxyHeader rejects headers without a client address: the connection would count as the proxy's, and the
// client's X-Forwarded-For would be trusted. LOCAL connections are the proxy's health checks.
func validateProxyHeader(h *proxyproto.Header) error {
	const version = 2
	switch {
	case h.Version != version:
		return errors.New("PROXY protocol: only version 2 is supported")
	case h.Command.IsLocal(), h.TransportProtocol == proxyproto.TCPv4, h.TransportProtocol == proxyproto.TCPv6:
		return nil
	}
	return errors.New("PROXY protocol: the header names no TCP client")
}
