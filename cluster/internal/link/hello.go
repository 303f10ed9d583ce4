package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// A handshake message is: magic, body length (2 bytes), body. The body starts with its kind. In a hello the version
// comes next, so that any later version can be recognized and reported.
const (
	magic            = "HYDR"
	protocolVersion  = 1
	prefixBytes      = len(magic) + 2
	maxHandshakeBody = 512 // fits a hello with both ids at maximum length
	nonceBytes       = 32
	proofBytes       = 32 // HMAC-SHA256

	kindHello   byte = 1
	kindVerdict byte = 2
)

// errNotHandshake means that the data is not a handshake of this protocol.
var errNotHandshake = errors.New("not a Hydrastore peer handshake: check that the address is a peer port")

// unsupportedVersionError is the peer's unsupported handshake version.
type unsupportedVersionError uint16

func (v unsupportedVersionError) Error() string {
	return fmt.Sprintf("the peer uses protocol version %d, this node %d: run releases that are at most one apart",
		uint16(v), protocolVersion)
}

// authMethod is the authentication method. Both sides must use the same one.
type authMethod byte

const (
	authGossipKey authMethod = 1 // HMAC of the gossip key
	authTLS       authMethod = 2 // the operator's certificates, checked before the first hello
)

func (m authMethod) String() string {
	switch m {
	case authGossipKey:
		return "the gossip key"
	case authTLS:
		return "the certificates of peer.tls"
	}
	return fmt.Sprintf("proof kind %d", byte(m))
}

// helloMessage is the first message of each side.
type helloMessage struct {
	purpose ConnPurpose
	auth    authMethod
	nonce   [nonceBytes]byte
	id      Identity
}

// encode returns the body of h.
func (h *helloMessage) encode() []byte {
	b := make([]byte, 0, maxHandshakeBody)
	b = append(b, kindHello)
	b = binary.BigEndian.AppendUint16(b, protocolVersion)
	b = append(b, byte(h.purpose), byte(h.auth))
	b = append(b, h.nonce[:]...)
	b = append(b, byte(len(h.id.NodeID)))
	b = append(b, h.id.NodeID...)
	b = append(b, byte(len(h.id.ClusterID)))
	return append(b, h.id.ClusterID...)
}

// decodeHello decodes an untrusted hello. It returns a unsupportedVersionError for another version.
func decodeHello(body []byte) (helloMessage, error) {
	var h helloMessage
	if len(body) < 3 || body[0] != kindHello {
		return h, errNotHandshake
	}
	if v := binary.BigEndian.Uint16(body[1:]); v != protocolVersion {
		return h, unsupportedVersionError(v)
	}
	body = body[3:]
	if len(body) < 2+nonceBytes {
		return h, errNotHandshake
	}
	h.purpose, h.auth = ConnPurpose(body[0]), authMethod(body[1])
	copy(h.nonce[:], body[2:])
	body = body[2+nonceBytes:]
	var ok bool
	if h.id.NodeID, body, ok = cutLengthPrefixed(body); !ok {
		return h, errNotHandshake
	}
	if h.id.ClusterID, body, ok = cutLengthPrefixed(body); !ok || len(body) != 0 {
		return h, errNotHandshake
	}
	if !h.purpose.isValid() || !h.id.isValid() {
		return h, errNotHandshake
	}
	return h, nil
}

// cutLengthPrefixed removes a string with a one-byte length prefix from b.
func cutLengthPrefixed(b []byte) (s string, rest []byte, ok bool) {
	if len(b) == 0 || len(b)-1 < int(b[0]) {
		return "", nil, false
	}
	n := int(b[0])
	return string(b[1 : 1+n]), b[1+n:], true
}

// handshakeVerdict accepts or rejects the peer. With key authentication it carries the sender's proof.
type handshakeVerdict struct {
	reason handshakeRejectReason
	proof  [proofBytes]byte
}

func (v *handshakeVerdict) encode() []byte {
	return append([]byte{kindVerdict, byte(v.reason)}, v.proof[:]...)
}

func decodeHandshakeVerdict(body []byte) (handshakeVerdict, error) {
	var v handshakeVerdict
	if len(body) != 2+proofBytes || body[0] != kindVerdict {
		return v, errNotHandshake
	}
	v.reason = handshakeRejectReason(body[1])
	copy(v.proof[:], body[2:])
	return v, nil
}

// appendHandshakeMessage appends body with its prefix to b.
func appendHandshakeMessage(b, body []byte) []byte {
	b = append(b, magic...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(body)))
	return append(b, body...)
}

// readHandshakeMessage reads exactly one message, because the bytes after it belong to Raft or RPC.
func readHandshakeMessage(r io.Reader) ([]byte, error) {
	var prefix [prefixBytes]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, err
	}
	if string(prefix[:len(magic)]) != magic {
		return nil, errNotHandshake
	}
	n := int(binary.BigEndian.Uint16(prefix[len(magic):]))
	if n > maxHandshakeBody {
		return nil, errNotHandshake
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, err
	}
	return body, nil
}
