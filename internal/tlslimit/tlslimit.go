// Package tlslimit bounds the memory that a client can make a TLS server hold for its connection.
//
// crypto/tls collects a handshake message of up to 256 KiB, also after the handshake, and keeps that buffer until the
// connection closes. It has no setting for the size. No limit on requests sees these bytes, and TLS 1.3 encrypts the
// type of a record, so they cannot be counted on the socket either. The package therefore reads the buffer's capacity
// by reflection. Its tests fail if a Go release changes that field.
package tlslimit

import (
	"crypto/tls"
	"errors"
	"net"
	"reflect"
)

// maxBufferBytes is the size of one TLS record (RFC 8446, section 5.1). The buffer grows by doubling, so a message of
// half that size always fits. A ClientHello with a post-quantum key share has 2 KiB, and so does a typical certificate.
const maxBufferBytes = 16 << 10

// ErrHandshakeTooLarge fails the handshake or the next read of a client that has exceeded the limit.
var ErrHandshakeTooLarge = errors.New("the client sent a TLS handshake message that needs more than 16 KiB")

// Server is tls.Server with a limit on handshake messages. The result's NetConn is a wrapper, whose own NetConn method
// returns raw.
func Server(raw net.Conn, config *tls.Config) *tls.Conn {
	limited := &conn{Conn: raw}
	secured := tls.Server(limited, config)
	limited.handshakeBuffer = reflect.ValueOf(secured).Elem().FieldByName("hand")
	return secured
}

// conn is the socket of a tls.Conn.
type conn struct {
	net.Conn
	handshakeBuffer reflect.Value // a bytes.Buffer
}

// NetConn returns the wrapped connection.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn. crypto/tls calls it with the lock that guards the buffer.
func (c *conn) Read(p []byte) (int, error) {
	if c.bufferCapacity() > maxBufferBytes {
		return 0, ErrHandshakeTooLarge
	}
	return c.Conn.Read(p)
}

// bufferCapacity returns 0 if the buffer does not have the expected form.
func (c *conn) bufferCapacity() int {
	buffer := reflect.Indirect(c.handshakeBuffer)
	if buffer.Kind() != reflect.Struct || buffer.Field(0).Kind() != reflect.Slice {
		return 0
	}
	return buffer.Field(0).Cap()
}

// NewListener is tls.NewListener with the limit of Server.
func NewListener(inner net.Listener, config *tls.Config) net.Listener { return listener{inner, config} }

type listener struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return Server(raw, l.config), nil
}
