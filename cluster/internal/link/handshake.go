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
	g.local.auth = authTLS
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
func (h *handshake) prepareKeyAuth(keys [][]byte) error {
	if len(keys) == 0 {
		return errors.New("this node has no gossip key")
	}
	state := h.conn.ConnectionState()
	binding, err := state.ExportKeyingMaterial(bindingLabel, nil, bindingBytes)
	if err != nil {
		return fmt.Errorf("bind the proof to the connection: %w", err)
	}
	h.local.auth = authGossipKey
	h.keys = keys
	h.binding = binding
	return nil
}

// runAsDialer runs the dialer's side. It returns a handshakeRejectedError if either side rejects the other.
func (h *handshake) runAsDialer(p ConnPurpose, wantNodeID string) (Identity, error) {
	h.local.purpose, h.expect = p, wantNodeID
	mine := h.local.encode()
	if _, err := h.conn.Write(appendHandshakeMessage(nil, mine)); err != nil {
		return Identity{}, err
	}
	theirs, err := readHandshakeMessage(h.conn)
	if err != nil {
		return Identity{}, err
	}
	if h.remote, err = decodeHello(theirs); err != nil {
		return Identity{}, versionErrorToRejection(err)
	}
	if h.remote.purpose != p {
		return Identity{}, errNotHandshake
	}
	h.transcript = append(append(h.transcript, mine...), theirs...)
	response, err := h.readAcceptOrReject()
	if err != nil {
		return h.remote.id, err
	}
	return h.remote.id, h.finishAsDialer(response)
}

// finishAsDialer verifies the acceptor, sends the dialer's HMAC proof and waits for the acceptor to accept or reject
// it.
func (h *handshake) finishAsDialer(response handshakeVerdict) error {
	v := handshakeVerdict{reason: h.link.authorizePeer(h.local, h.remote, true, h.expect)}
	if v.reason == admitted && !h.verifyKeyProof(response.proof, acceptorRole) {
		v.reason = rejectProof
	}
	if v.reason == admitted {
		v.proof = h.computeKeyProof(dialerRole)
	}
	if _, err := h.conn.Write(appendHandshakeMessage(nil, v.encode())); err != nil {
		return err
	}
	if v.reason != admitted {
		return h.rejectionError(v.reason)
	}
	if _, err := h.readAcceptOrReject(); err != nil {
		return err
	}
	return h.conn.SetDeadline(time.Time{})
}

// runAsAcceptor runs the acceptor's side and returns the peer's identity and purpose.
func (h *handshake) runAsAcceptor() (Identity, ConnPurpose, error) {
	theirs, err := readHandshakeMessage(h.conn)
	if err != nil {
		return Identity{}, 0, err
	}
	if h.remote, err = decodeHello(theirs); err != nil {
		return Identity{}, 0, h.rejectHello(err)
	}
	h.local.purpose = h.remote.purpose
	mine := h.local.encode()
	h.transcript = append(append(h.transcript, theirs...), mine...)
	v := handshakeVerdict{reason: h.link.authorizePeer(h.local, h.remote, false, "")}
	if v.reason == admitted {
		v.proof = h.computeKeyProof(acceptorRole)
	}
	if err := h.sendHello(v); err != nil {
		return h.remote.id, h.remote.purpose, err
	}
	if v.reason != admitted {
		return h.remote.id, h.remote.purpose, h.rejectionError(v.reason)
	}
	return h.remote.id, h.remote.purpose, h.finishAsAcceptor()
}

// finishAsAcceptor verifies the dialer's HMAC proof and sends the final accept or reject message.
func (h *handshake) finishAsAcceptor() error {
	response, err := h.readAcceptOrReject()
	if err != nil {
		return err
	}
	var last handshakeVerdict
	if !h.verifyKeyProof(response.proof, dialerRole) {
		last.reason = rejectProof
	}
	if _, err := h.conn.Write(appendHandshakeMessage(nil, last.encode())); err != nil {
		return err
	}
	if last.reason != admitted {
		return h.rejectionError(last.reason)
	}
	return h.conn.SetDeadline(time.Time{})
}

// sendHello sends the acceptor's hello and verdict in one write.
func (h *handshake) sendHello(v handshakeVerdict) error {
	b := appendHandshakeMessage(nil, h.local.encode())
	_, err := h.conn.Write(appendHandshakeMessage(b, v.encode()))
	return err
}

// readAcceptOrReject reads the peer's verdict. A rejection is returned as an error.
func (h *handshake) readAcceptOrReject() (handshakeVerdict, error) {
	body, err := readHandshakeMessage(h.conn)
	if err != nil {
		return handshakeVerdict{}, err
	}
	v, err := decodeHandshakeVerdict(body)
	if err == nil && v.reason != admitted {
		err = h.rejectionError(v.reason)
	}
	return v, err
}

// computeKeyProof returns the HMAC that authenticates this side, computed with the first gossip key, or zeros if
// certificates are used.
func (h *handshake) computeKeyProof(role string) (p [proofBytes]byte) {
	if h.local.auth == authGossipKey {
		copy(p[:], h.hmac(h.keys[0], role))
	}
	return p
}

// verifyKeyProof reports whether the peer's HMAC p matches any of the gossip keys. During a key rotation the two sides
// may use different keys.
func (h *handshake) verifyKeyProof(p [proofBytes]byte, role string) bool {
	if h.local.auth != authGossipKey {
		return true
	}
	for _, key := range h.keys {
		if hmac.Equal(p[:], h.hmac(key, role)) {
			return true
		}
	}
	return false
}

func (h *handshake) hmac(key []byte, role string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(role))
	m.Write(h.binding)
	m.Write(h.transcript)
	return m.Sum(nil)
}

func (h *handshake) rejectionError(r handshakeRejectReason) error {
	return &handshakeRejectedError{reason: r, text: r.message(h.local, h.remote, h.expect, h.link.cfg.KeysFrom)}
}

// rejectHello handles a hello that cannot be decoded. It sends a version rejection to a peer of another version, and
// nothing otherwise.
func (h *handshake) rejectHello(err error) error {
	rejected := versionErrorToRejection(err)
	if isHandshakeRejection(rejected) {
		if err := h.sendHello(handshakeVerdict{reason: rejectVersion}); err != nil {
			return err
		}
	}
	return rejected
}

// versionErrorToRejection converts a unsupportedVersionError to a rejection and returns other errors unchanged.
func versionErrorToRejection(err error) error {
	if v, ok := errors.AsType[unsupportedVersionError](err); ok {
		return &handshakeRejectedError{reason: rejectVersion, text: v.Error()}
	}
	return err
}
