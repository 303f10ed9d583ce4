package sentinel

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
)

// probeTimeout is how long a peer may be silent before it counts as lost. Jedis fails its requests until the loss is
// announced. A false alarm only moves some clients to another healthy node.
const probeTimeout = 1500 * time.Millisecond

// prober asks one peer's Sentinel for the master, over a connection that it keeps open.
type prober struct {
	address, masterName string
	useTLS              bool

	conn net.Conn // nil while disconnected
	in   *resp.Reader
}

// probe returns the address of the peer's Redis port, within probeTimeout.
func (p *prober) probe(ctx context.Context) (endpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	reused := p.conn != nil
	master, err := p.queryMaster(ctx)
	if err != nil && reused { // the peer may only have evicted the connection
		p.disconnect()
		master, err = p.queryMaster(ctx)
	}
	if err != nil {
		p.disconnect()
	}
	return master, err
}

func (p *prober) queryMaster(ctx context.Context) (endpoint, error) {
	if p.conn == nil {
		if err := p.connect(ctx); err != nil {
			return endpoint{}, err
		}
	}
	conn := p.conn
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	if _, err := fmt.Fprintf(conn, "SENTINEL GET-MASTER-ADDR-BY-NAME %s\r\n", p.masterName); err != nil {
		return endpoint{}, err
	}
	reply, err := p.in.Next() // an array of bulk strings, like a command
	if err != nil {
		return endpoint{}, err
	}
	// The address becomes part of a message whose fields are separated by spaces.
	if len(reply.Words) != 2 || resp.ValidateLabel("address", strings.Join(reply.Words, "")) != nil {
		return endpoint{}, errors.New("the reply is not an address")
	}
	return endpoint{reply.Words[0], reply.Words[1]}, nil
}

func (p *prober) connect(ctx context.Context) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.address)
	if err != nil {
		return err
	}
	if p.useTLS {
		// Nodes do not know the CA of the clients' certificate. A probe sends no secret, and its reply cannot change the
		// address to which clients are sent.
		conn = tls.Client(conn, &tls.Config{ServerName: splitEndpoint(p.address).host, InsecureSkipVerify: true})
	}
	p.conn, p.in = conn, newReader(conn)
	return nil
}

func (p *prober) disconnect() {
	if p.conn != nil {
		p.conn.Close()
		p.conn, p.in = nil, nil
	}
}
