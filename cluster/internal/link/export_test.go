package link

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"
)

// Decoders of untrusted input, exported for the fuzz targets.

// DecodeHello decodes a hello's body and encodes it again.
func DecodeHello(body []byte) (again []byte, err error) {
	h, err := decodeHello(body)
	if err != nil {
		return nil, err
	}
	return h.encode(), nil
}

// EncodeHello returns the body of a hello.
func EncodeHello(p ConnPurpose, id Identity) []byte {
	h := helloMessage{purpose: p, auth: authGossipKey, id: id}
	return h.encode()
}

// SelfSignedTLS returns the TLS configuration of a node that authenticates with the gossip key.
func SelfSignedTLS() (*tls.Config, error) {
	s, err := newSelfSignedTLS()
	if err != nil {
		return nil, err
	}
	return s.config, nil
}

// ConnectForCalls returns the connection that calls to addr would use, after its handshake.
func ConnectForCalls(l *Link, addr string) (net.Conn, error) {
	c, err := l.connect(context.Background(), Peer{Addr: addr}, PurposeRPC, l.cfg.DialTimeout)
	return c.conn, err
}

// ReadMessage reads one handshake message and returns its body and what is left.
func ReadMessage(b []byte) (body, rest []byte, err error) {
	r := bytes.NewReader(b)
	body, err = readHandshakeMessage(r)
	return body, b[len(b)-r.Len():], err
}

// AppendMessage appends a handshake message.
func AppendMessage(b, body []byte) []byte { return appendHandshakeMessage(b, body) }

// ReadFrames reads frames until the bytes end and decodes each by its kind.
func ReadFrames(b []byte, max int) (frames int, err error) {
	r := bufio.NewReader(bytes.NewReader(b))
	for {
		f, err := readFrame(r, max)
		if err != nil {
			return frames, err
		}
		switch f.kind {
		case frameRequest:
			_, _, _, err = decodeRequest(f.body)
		case frameFailure, frameRejection:
			_, err = decodeError(f.body)
		}
		if err != nil {
			return frames, err
		}
		frames++
	}
}

// AppendRequest appends a request frame.
func AppendRequest(b []byte, id uint64, remaining time.Duration, method string, payload []byte) []byte {
	return appendRequest(b, id, remaining, method, payload)
}

// AppendFailure appends a failure frame.
func AppendFailure(b []byte, id uint64, e *CallError) []byte {
	return appendError(b, frameFailure, id, e)
}

// EncodeProof returns the body of a verdict that admits the peer and carries proof.
func EncodeProof(proof []byte) []byte {
	var v handshakeVerdict
	copy(v.proof[:], proof)
	return v.encode()
}

// DecodeVerdict decodes the body of a verdict.
func DecodeVerdict(body []byte) (admits bool, proof []byte, err error) {
	v, err := decodeHandshakeVerdict(body)
	return v.reason == admitted, v.proof[:], err
}

// RetiresAfter returns the number of idle intervals until a connection retires, and whether it then rejects calls.
func RetiresAfter() (intervals int, rejects bool) {
	near, far := net.Pipe()
	defer far.Close()
	set := connSet{conns: make(map[*byteCountingConn]struct{})}
	counted, err := set.add(near, &statsCounters{})
	if err != nil {
		return 0, false
	}
	defer counted.Close()
	c := newClientConn(&Link{cfg: Config{}.withDefaults()}, newFramedConn(counted, counted), Identity{})
	for intervals = 1; !c.stopAcceptingCallsIfIdle(); intervals++ {
	}
	_, err = c.send(context.Background(), &pendingCall{}, "m", nil)
	return intervals, errors.Is(err, errNotSent) && !c.isAlive()
}

// SetCloseGrace sets how long Close waits for handlers.
func SetCloseGrace(l *Link, limit time.Duration) { l.grace = limit }
