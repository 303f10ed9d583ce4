package client

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Client is a client for a cluster. It is safe for concurrent use; clients returned by With share its connections.
type Client struct {
	config Config
	http   *http.Client
	nodes  []string // base URLs
	// preferred is the index of the node to try first: the last one that responded.
	preferred *atomic.Uint32
}

// New returns a client. It connects on first use.
func New(config Config) (*Client, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	config = config.withDefaults()
	config.Addresses = append([]string(nil), config.Addresses...)
	nodes, err := config.nodeURLs()
	if err != nil {
		return nil, err
	}
	return &Client{config: config, http: newHTTPClient(config), nodes: nodes, preferred: new(atomic.Uint32)}, nil
}

// With returns a client with another key and the same connections.
func (c *Client) With(key session.Key) *Client {
	other := *c
	other.config.Key = key
	return &other
}

// Close closes idle connections. The client remains usable.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// nodeName returns a node's name for errors: the socket path if one is used, or else the base URL.
func (c *Client) nodeName(node string) string {
	if c.config.Socket != "" {
		return c.config.Socket
	}
	return node
}

func newHTTPClient(config Config) *http.Client {
	var httpClient http.Client
	if config.HTTPClient != nil {
		httpClient = *config.HTTPClient
	} else {
		httpClient.Transport = newTransport(config)
	}
	// send keys only to the configured nodes
	httpClient.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &httpClient
}

// newTransport closes idle connections earlier than the server does (90 s), so that a request rarely uses one that is
// being closed.
func newTransport(config Config) *http.Transport {
	const (
		dialTimeout = 2 * time.Second
		idleTimeout = 60 * time.Second
	)
	dialer := &net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}
	transport := &http.Transport{
		DialContext: dialer.DialContext, TLSHandshakeTimeout: 2 * dialTimeout, TLSClientConfig: config.TLS.Clone(),
		MaxIdleConnsPerHost: config.Connections, IdleConnTimeout: idleTimeout, DisableCompression: true,
		ForceAttemptHTTP2: true,
	}
	if config.Socket != "" {
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", config.Socket)
		}
	}
	return transport
}
