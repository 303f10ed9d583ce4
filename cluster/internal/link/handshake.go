package link

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"time"
)

// The handshake runs inside TLS:
//
//	dialer   → hello
//	acceptor → hello, verdict + proof
//	dialer   → verdict + proof
//	acceptor → verdict
//
// A proof is HMAC-SHA256(gossip key, role ‖ channel binding ‖ dialer's hello ‖ acceptor's hello). It covers both
// nonces, both identities, the purpose and the version. The role prevents reflecting one side's proof as the other's.
// The channel binding is unique to this TLS connection (RFC 9266, tls-exporter), so a man in the middle, who has two
// TLS connections, relays invalid proofs.
const (
	dialerRole   = "hydrastore peer dialer\x00"
	acceptorRole = "hydrastore peer acceptor\x00"

	bindingLabel = "EXPORTER-Channel-Binding"
	bindingBytes = 32
)

// handshake is the state of one handshake in progress.
type handshake struct {
	link       *Link
	conn       *tls.Conn
	keys       [][]byte
	binding    []byte // TLS channel binding, covered by the proofs
	local      helloMessage
	remote     helloMessage
	transcript []byte // both hellos as sent, the dialer's first
	expect     string // node id that the dialer requires; "" = any
}

// newHandshake captures the current identity and keys, and sets the handshake deadline.
func (l *Link) newHandshake(conn *tls.Conn) (*handshake, error) {
	if err := conn.SetDeadline(time.Now().Add(l.cfg.HandshakeTimeout)); err != nil {
		return nil, err
	}
	g := &handshake{link: l, conn: conn}
	g.local.proof = proofTLS
	if l.cfg.TLS == nil {
		if err := g.prepareKeyAuth(l.gossipKeys()); err != nil {
			return nil, err
		}
	}
	g.local.id = l.cfg.Identity()
	if !g.local.id.isValid() {
		return nil, fmt.Errorf("local node id %q, cluster id %q: want 1 to %d printable ASCII characters without spaces",
			g.local.id.NodeID, g.local.id.ClusterID, MaxIDBytes)
	}
	_, err := rand.Read(g.local.nonce[:])
	return g, err
}

// prepareKeyAuth prepares key authentication on this connection.
func (g *handshake) prepareKeyAuth(keys [][]byte) error {
	if len(keys) == 0 {
		return errors.New("this node has no gossip key")
	}
	state := g.conn.ConnectionState()
	binding, err := state.ExportKeyingMaterial(bindingLabel, nil, bindingBytes)
	if err != nil {
		return fmt.Errorf("bind the proof to the connection: %w", err)
	}
	g.local.proof = proofKey
	g.keys = keys
	g.binding = binding
	return nil
}

// runAsDialer runs the dialer's side. It returns a handshakeRejectedError if either side rejects the other.
func (g *handshake) runAsDialer(p ConnPurpose, wantNodeID string) (Identity, error) {
	g.local.purpose, g.expect = p, wantNodeID
	mine := g.local.encode()
	if _, err := g.conn.Write(appendHandshakeMessage(nil, mine)); err != nil {
		return Identity{}, err
	}
	theirs, err := readHandshakeMessage(g.conn)
	if err != nil {
		return Identity{}, err
	}
	if g.remote, err = decodeHello(theirs); err != nil {
		return Identity{}, versionErrorToRejection(err)
	}
	if g.remote.purpose != p {
		return Identity{}, errNotHandshake
	}
	g.transcript = append(append(g.transcript, mine...), theirs...)
	response, err := g.readAcceptOrReject()
	if err != nil {
		return g.remote.id, err
	}
	return g.remote.id, g.finishAsDialer(response)
}

// finishAsDialer verifies the acceptor, sends the dialer's HMAC proof and waits for the acceptor to accept or reject
// it.
func (g *handshake) finishAsDialer(response handshakeVerdict) error {
	v := handshakeVerdict{reason: g.link.authorizePeer(g.local, g.remote, true, g.expect)}
	if v.reason == admitted && !g.verifyKeyProof(response.proof, acceptorRole) {
		v.reason = rejectProof
	}
	if v.reason == admitted {
		v.proof = g.computeKeyProof(dialerRole)
	}
	if _, err := g.conn.Write(appendHandshakeMessage(nil, v.encode())); err != nil {
		return err
	}
	if v.reason != admitted {
		return g.rejectionError(v.reason)
	}
	if _, err := g.readAcceptOrReject(); err != nil {
		return err
	}
	return g.conn.SetDeadline(time.Time{})
}

// runAsAcceptor runs the acceptor's side and returns the peer's identity and purpose.
func (g *handshake) runAsAcceptor() (Identity, ConnPurpose, error) {
	theirs, err := readHandshakeMessage(g.conn)
	if err != nil {
		return Identity{}, 0, err
	}
	if g.remote, err = decodeHello(theirs); err != nil {
		return Identity{}, 0, g.rejectHello(err)
	}
	g.local.purpose = g.remote.purpose
	mine := g.local.encode()
	g.transcript = append(append(g.transcript, theirs...), mine...)
	v := handshakeVerdict{reason: g.link.authorizePeer(g.local, g.remote, false, "")}
	if v.reason == admitted {
		v.proof = g.computeKeyProof(acceptorRole)
	}
	if err := g.sendHello(v); err != nil {
		return g.remote.id, g.remote.purpose, err
	}
	if v.reason != admitted {
		return g.remote.id, g.remote.purpose, g.rejectionError(v.reason)
	}
	return g.remote.id, g.remote.purpose, g.finishAsAcceptor()
}

// finishAsAcceptor verifies the dialer's HMAC proof and sends the final accept or reject message.
func (g *handshake) finishAsAcceptor() error {
	response, err := g.readAcceptOrReject()
	if err != nil {
		return err
	}
	var last handshakeVerdict
	if !g.verifyKeyProof(response.proof, dialerRole) {
		last.reason = rejectProof
	}
	if _, err := g.conn.Write(appendHandshakeMessage(nil, last.encode())); err != nil {
		return err
	}
	if last.reason != admitted {
		return g.rejectionError(last.reason)
	}
	return g.conn.SetDeadline(time.Time{})
}

// sendHello sends the acceptor's hello and verdict in one write.
func (g *handshake) sendHello(v handshakeVerdict) error {
	b := appendHandshakeMessage(nil, g.local.encode())
	_, err := g.conn.Write(appendHandshakeMessage(b, v.encode()))
	return err
}

// readAcceptOrReject reads the peer's verdict. A rejection is returned as an error.
func (g *handshake) readAcceptOrReject() (handshakeVerdict, error) {
	body, err := readHandshakeMessage(g.conn)
	if err != nil {
		return handshakeVerdict{}, err
	}
	v, err := decodeHandshakeVerdict(body)
	if err == nil && v.reason != admitted {
		err = g.rejectionError(v.reason)
	}
	return v, err
}

// computeKeyProof returns the HMAC that authenticates this side, computed with the first gossip key, or zeros if
// certificates are used.
func (g *handshake) computeKeyProof(role string) (p [proofBytes]byte) {
	if g.local.proof == proofKey {
		copy(p[:], g.hmac(g.keys[0], role))
	}
	return p
}

// verifyKeyProof reports whether the peer's HMAC p matches any of the gossip keys. During a key rotation the two sides
// may use different keys.
func (g *handshake) verifyKeyProof(p [proofBytes]byte, role string) bool {
	if g.local.proof != proofKey {
		return true
	}
	for _, key := range g.keys {
		if hmac.Equal(p[:], g.hmac(key, role)) {
			return true
		}
	}
	return false
}

func (g *handshake) hmac(key []byte, role string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(role))
	m.Write(g.binding)
	m.Write(g.transcript)
	return m.Sum(nil)
}

func (g *handshake) rejectionError(r handshakeRejectReason) error {
	return &handshakeRejectedError{reason: r, text: r.message(g.local, g.remote, g.expect, g.link.cfg.KeysFrom)}
}

// rejectHello handles a hello that cannot be decoded. It sends a version rejection to a peer of another version, and
// nothing otherwise.
func (g *handshake) rejectHello(err error) error {
	rejected := versionErrorToRejection(err)
	if isHandshakeRejection(rejected) {
		if err := g.sendHello(handshakeVerdict{reason: rejectVersion}); err != nil {
			return err
		}
	}
	return rejected
}

// versionErrorToRejection converts a unsupportedVersionError to a rejection and returns other errors unchanged.
func versionErrorToRejection(err error) error {
	var v unsupportedVersionError
	if errors.As(err, &v) {
		return &handshakeRejectedError{reason: rejectVersion, text: v.Error()}
	}
	return err
}
