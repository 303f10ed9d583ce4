// Package tlslimit bounds the memory and the uninterrupted computation that a client can cause with a TLS connection.
//
// crypto/tls collects a handshake message of up to 256 KiB, also after the handshake, and keeps that buffer until the
// connection closes. It has no setting for the size. No limit on requests sees these bytes, and TLS 1.3 encrypts the
// type of a record, so they cannot be counted on the socket either. The package therefore reads the buffer's capacity
// by reflection. It also reports the size of that buffer and of the one for records, which a client can enlarge to
// several times the rest of its connection. Its tests fail if a Go release changes those fields.
//
// The cost of input depends on its number of records rather than on its size. The package counts their headers, which
// are not encrypted, hands crypto/tls a few dozen records at a time at most, and waits for a turn in between.
//
// A replayed ClientHello costs its sender nothing, and the server a key exchange and a signature. KeyExchanges and
// LimitSigning bound the two.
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

// Scheduler shares the processors and the memory between one connection and others. An error of its methods fails the
// handshake or the read.
type Scheduler interface {
	// ChargeMemory is called when the buffers for input have grown by that many bytes. crypto/tls never shrinks them.
	ChargeMemory(bytes int64)
	// AwaitInputTurn is called once eight or more records have begun since the last call, before they are decrypted.
	AwaitInputTurn() error
	// AcquireSigningSlot is called before a key from LimitSigning signs, and release afterwards.
	AcquireSigningSlot() (release func(), err error)
}

// Server is tls.Server with these limits. The result's NetConn is a wrapper, whose own NetConn method returns raw.
func Server(raw net.Conn, config *tls.Config, scheduler Scheduler) *tls.Conn {
	limited := &conn{Conn: raw, scheduler: scheduler}
	secured := tls.Server(limited, config)
	limited.handshakeBuffer = reflect.ValueOf(secured).Elem().FieldByName("hand")
	limited.recordBuffer = reflect.ValueOf(secured).Elem().FieldByName("rawInput")
	return secured
}

// conn is the socket of a tls.Conn.
type conn struct {
	net.Conn
	handshakeBuffer reflect.Value // a bytes.Buffer
	recordBuffer    reflect.Value // likewise
	scheduler       Scheduler

	chargedBytes     int
	stream           recordCounter
	recordsSinceTurn int
}

// NetConn returns the wrapped connection.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn. crypto/tls calls it with the lock that guards the buffers.
func (c *conn) Read(p []byte) (int, error) {
	handshakeBytes := capacityOf(c.handshakeBuffer)
	if handshakeBytes > maxBufferBytes {
		return 0, ErrHandshakeTooLarge
	}
	if bytes := handshakeBytes + capacityOf(c.recordBuffer); bytes != c.chargedBytes {
		c.scheduler.ChargeMemory(int64(bytes - c.chargedBytes))
		c.chargedBytes = bytes
	}
	n, err := c.Conn.Read(p[:min(len(p), c.stream.payloadLeft+readAheadBytes)])
	c.recordsSinceTurn += c.stream.count(p[:n])
	if c.recordsSinceTurn < recordsPerTurn {
		return n, err
	}
	c.recordsSinceTurn = 0
	if err := c.scheduler.AwaitInputTurn(); err != nil {
		return 0, err
	}
	return n, err
}

// capacityOf returns the capacity of a bytes.Buffer, or 0 if field does not have the expected form.
func capacityOf(field reflect.Value) int {
	buffer := reflect.Indirect(field)
	if buffer.Kind() != reflect.Struct || buffer.Field(0).Kind() != reflect.Slice {
		return 0
	}
	return buffer.Field(0).Cap()
}
