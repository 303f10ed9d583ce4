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
	g.local.proof, g.keys, g.binding = proofKey, keys, binding
	return nil
}

// runAsDialer runs the dialer's side. It returns a rejectedError if either side rejects the other.
func (g *handshake) runAsDialer(p ConnPurpose, wantNodeID string) (Identity, error) {
	g.local.purpose, g.expect = p, wantNodeID
	mine := g.local.encode()
	if _, err := g.conn.Write(appendMessage(nil, mine)); err != nil {
		return Identity{}, err
	}
	theirs, err := readMessage(g.conn)
	if err != nil {
		return Identity{}, err
	}
	if g.remote, err = decodeHello(theirs); err != nil {
		return Identity{}, toVersionRejection(err)
	}
	if g.remote.purpose != p {
		return Identity{}, errNotHandshake
	}
	g.transcript = append(append(g.transcript, mine...), theirs...)
	response, err := g.readVerdict()
	if err != nil {
		return g.remote.id, err
	}
	return g.remote.id, g.finishDial(response)
}

// finishDial verifies the acceptor, sends this side's proof and waits for the final verdict.
func (g *handshake) finishDial(response handshakeVerdict) error {
	v := handshakeVerdict{reason: g.link.authorizePeer(g.local, g.remote, true, g.expect)}
	if v.reason == admitted && !g.verifyProof(response.proof, acceptorRole) {
		v.reason = rejectProof
	}
	if v.reason == admitted {
		v.proof = g.computeProof(dialerRole)
	}
	if _, err := g.conn.Write(appendMessage(nil, v.encode())); err != nil {
		return err
	}
	if v.reason != admitted {
		return g.rejectionError(v.reason)
	}
	if _, err := g.readVerdict(); err != nil {
		return err
	}
	return g.conn.SetDeadline(time.Time{})
}

// runAsAcceptor runs the acceptor's side and returns the peer's identity and purpose.
func (g *handshake) runAsAcceptor() (Identity, ConnPurpose, error) {
	theirs, err := readMessage(g.conn)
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
		v.proof = g.computeProof(acceptorRole)
	}
	if err := g.sendHello(v); err != nil {
		return g.remote.id, g.remote.purpose, err
	}
	if v.reason != admitted {
		return g.remote.id, g.remote.purpose, g.rejectionError(v.reason)
	}
	return g.remote.id, g.remote.purpose, g.finishAccept()
}

// finishAccept verifies the dialer's proof and sends the final verdict.
func (g *handshake) finishAccept() error {
	response, err := g.readVerdict()
	if err != nil {
		return err
	}
	var last handshakeVerdict
	if !g.verifyProof(response.proof, dialerRole) {
		last.reason = rejectProof
	}
	if _, err := g.conn.Write(appendMessage(nil, last.encode())); err != nil {
		return err
	}
	if last.reason != admitted {
		return g.rejectionError(last.reason)
	}
	return g.conn.SetDeadline(time.Time{})
}

// sendHello sends the acceptor's hello and verdict in one write.
func (g *handshake) sendHello(v handshakeVerdict) error {
	b := appendMessage(nil, g.local.encode())
	_, err := g.conn.Write(appendMessage(b, v.encode()))
	return err
}

// readVerdict reads the peer's verdict. A rejection is returned as an error.
func (g *handshake) readVerdict() (handshakeVerdict, error) {
	body, err := readMessage(g.conn)
	if err != nil {
		return handshakeVerdict{}, err
	}
	v, err := decodeVerdict(body)
	if err == nil && v.reason != admitted {
		err = g.rejectionError(v.reason)
	}
	return v, err
}

// computeProof returns this side's proof, made with the first key, or zeros if certificates are used.
func (g *handshake) computeProof(role string) (p [proofBytes]byte) {
	if g.local.proof == proofKey {
		copy(p[:], g.hmac(g.keys[0], role))
	}
	return p
}

// verifyProof reports whether p was made with any key of the keyring. During a rotation the two sides' first keys may
// differ.
func (g *handshake) verifyProof(p [proofBytes]byte, role string) bool {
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

func (g *handshake) rejectionError(r rejectReason) error {
	return &rejectedError{reason: r, text: r.message(g.local, g.remote, g.expect, g.link.cfg.KeysFrom)}
}

// rejectHello handles a hello that cannot be decoded. It sends a version rejection to a peer of another version, and
// nothing otherwise.
func (g *handshake) rejectHello(err error) error {
	rejected := toVersionRejection(err)
	if isRejection(rejected) {
		if err := g.sendHello(handshakeVerdict{reason: rejectVersion}); err != nil {
			return err
		}
	}
	return rejected
}

// toVersionRejection converts a versionError to a rejection and returns other errors unchanged.
func toVersionRejection(err error) error {
	var v versionError
	if errors.As(err, &v) {
		return &rejectedError{reason: rejectVersion, text: v.Error()}
	}
	return err
}
