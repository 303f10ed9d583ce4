package auth

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"
)

// connectToServer connects to a server and sets up TLS before any other operation. It succeeds only once the server has
// responded, so that a hung one gets no password: a timeout would then count as a failed attempt.
func (p *connPool) connectToServer(ctx context.Context, s ldapServer) (*directoryConn, error) {
	if s.tls || s.startTLS {
		return p.connect(ctx, s, func(raw net.Conn) (*directoryConn, error) { return p.setUpTLS(ctx, s, raw) })
	}
	c, err := p.connect(ctx, s, setUpAndProbe)
	if errors.Is(err, errProbeRefused) { // the server may have closed the connection for that, as GLAuth 2.4 does
		return p.connect(ctx, s, func(raw net.Conn) (*directoryConn, error) { return newDirectoryConn(raw, raw), nil })
	}
	return c, err
}

// connect dials a server, and calls setUp within ctx.
func (p *connPool) connect(
	ctx context.Context, s ldapServer, setUp func(raw net.Conn) (*directoryConn, error),
) (*directoryConn, error) {
	raw, err := p.dial(ctx, "tcp", s.address())
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	c, err := setUp(raw)
	if stopped := stop(); err == nil && !stopped {
		c.close()
		err = context.Cause(ctx)
	}
	if err != nil {
		raw.Close()
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return nil, err
	}
	return c, nil
}

func (p *connPool) setUpTLS(ctx context.Context, s ldapServer, raw net.Conn) (*directoryConn, error) {
	if s.startTLS {
		if err := requestTLS(raw); err != nil {
			return nil, fmt.Errorf("StartTLS: %w", err)
		}
	}
	config := p.tls.Clone()
	config.ServerName = s.host
	secured := tls.Client(raw, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return newDirectoryConn(raw, secured), nil
}

// newDirectoryConn starts an LDAP client on messages, which is raw or a TLS connection over it.
func newDirectoryConn(raw, messages net.Conn) *directoryConn {
	c := &directoryConn{raw: raw, limited: &limitedConn{Conn: messages}}
	_, isTLS := messages.(*tls.Conn)
	c.ldap = ldap.NewConn(c.limited, isTLS)
	c.ldap.Start()
	return c
}

var errProbeRefused = errors.New("the server does not return its root DSE")

// setUpAndProbe reads the root DSE (RFC 4512, 5.1) on a connection without TLS.
func setUpAndProbe(raw net.Conn) (*directoryConn, error) {
	c := newDirectoryConn(raw, raw)
	_, err := c.ldap.Search(&ldap.SearchRequest{
		Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)", Attributes: []string{"1.1"},
	})
	if err != nil {
		c.close()
		return nil, errProbeRefused
	}
	return c, nil
}

// oidStartTLS names the extended operation of RFC 4511, 4.14.
const oidStartTLS = "1.3.6.1.4.1.1466.20037"

// requestTLS is the first half of ldap.Conn.StartTLS, which would hide the decrypted messages from limitedConn.
// It reads nothing beyond the response.
func requestTLS(raw net.Conn) error {
	operation := ber.Encode(ber.ClassApplication, ber.TypeConstructed, ldap.ApplicationExtendedRequest, nil, "")
	operation.AppendChild(ber.NewString(ber.ClassContext, ber.TypePrimitive, 0, oidStartTLS, ""))
	request := ber.NewSequence("")
	request.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagInteger, 1, "")) // the message ID
	request.AppendChild(operation)
	if _, err := raw.Write(request.Bytes()); err != nil {
		return err
	}
	response, err := ber.ReadPacket(&limitedConn{Conn: raw})
	if err != nil {
		return errors.New("read the response: " + err.Error()) // errLookupTooLarge must not blame the user
	}
	return ldap.GetLDAPError(response)
}
