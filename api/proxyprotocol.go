package api

import (
	"errors"
	"net"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
)

// proxyProtocolListener makes connections from trusted proxies report the client address from their PROXY protocol v2
// header, and count as that client's. The header is mandatory: otherwise a proxy that sends none would forward headers
// forged by its clients. Other connections are left unchanged, so a PROXY header on them is invalid HTTP. The inner
// listener must have a limiter.
type proxyProtocolListener struct {
	net.Listener
	addresses     httpx.AddressResolver
	headerTimeout time.Duration
}

// Accept implements net.Listener.
func (l proxyProtocolListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	proxy := conn.RemoteAddr()
	if !l.addresses.IsTrustedProxy(httpx.PeerAddr(proxy.String())) {
		return conn, nil
	}
	limited := unwrapLimitedConn(conn)
	limited.ExpectClient()
	acceptHeader := func(h *proxyproto.Header) error {
		if err := validateProxyHeader(h); err != nil {
			return err
		}
		if h.Command.IsLocal() {
			return limited.SetClient(proxy)
		}
		return limited.SetClient(h.SourceAddr)
	}
	return proxyproto.NewConn(conn, proxyproto.WithPolicy(proxyproto.REQUIRE),
		proxyproto.SetReadHeaderTimeout(l.headerTimeout), proxyproto.ValidateHeader(acceptHeader)), nil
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
