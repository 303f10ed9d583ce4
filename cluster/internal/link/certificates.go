package link

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"
)

// certificates are what this node shows in TLS, and what it asks of a peer.
type certificates interface {
	// current returns the configuration for one handshake, of either side.
	current() *tls.Config
	// admit judges a peer after the TLS handshake.
	admit(tls.ConnectionState) error
	// explain makes a refusal of an error that an operator must mend, and leaves a lost connection as it is. A dialer
	// meets the acceptor's alert only when it reads, after its own side of the handshake is done.
	explain(error) error
}

// openCertificates reads the operator's certificates, or makes one that nobody signed.
func openCertificates(cfg Config) (certificates, error) {
	if cfg.TLS != nil {
		return loadCredentials(*cfg.TLS, cfg.ClusterName, cfg.Logger)
	}
	return newSelfSigned()
}

// secure runs the TLS handshake.
func (l *Link) secure(ctx context.Context, conn net.Conn, dialer bool) (*tls.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.HandshakeTimeout)
	defer cancel()
	secured := tls.Server(conn, l.certs.current())
	if dialer {
		secured = tls.Client(conn, l.certs.current())
	}
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, l.certs.explain(err)
	}
	return secured, l.certs.admit(secured.ConnectionState())
}

// selfSignedName marks the certificate of a node that proves the gossip key. It proves nothing: it is for messages, so
// that a node with the operator's certificates can say what the other one lacks.
const selfSignedName = "hydrastore peer by gossip key"

// selfSigned is TLS without an authority: it encrypts. Who the peer is, the gossip key proves over the connection.
type selfSigned struct{ config *tls.Config }

// newSelfSigned makes a key and a certificate that live as long as the Link.
func newSelfSigned() (*selfSigned, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make a key for TLS: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: selfSignedName},
		NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // nobody looks at its dates
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("make a certificate for TLS: %w", err)
	}
	cert := tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	return &selfSigned{&tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{cert},
		// Only a peer with the operator's certificates asks for it, and learns by it what this node is.
		GetClientCertificate:        func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
		InsecureSkipVerify:          true, // the handshake inside proves the peer, see handshake.go
		SessionTicketsDisabled:      true, // connections live long
		DynamicRecordSizingDisabled: true, // small records cost a system call each
	}}, nil
}

func (s *selfSigned) current() *tls.Config { return s.config }

// admit turns away an acceptor with certificates of an authority: it will not take this node.
func (s *selfSigned) admit(state tls.ConnectionState) error {
	if certs := state.PeerCertificates; len(certs) > 0 && !isSelfSigned(certs) {
		return errPeerHasCertificates
	}
	return nil
}

func (s *selfSigned) explain(err error) error {
	var remote *net.OpError
	if errors.As(err, &remote) && remote.Op == alertOp {
		return errPeerHasCertificates
	}
	return explainPlain(err)
}

func isSelfSigned(certs []*x509.Certificate) bool {
	return len(certs) > 0 && certs[0].Subject.CommonName == selfSignedName
}

// setAlike is the next step where one node has certificates and another has none.
const setAlike = "set peer.tls on all nodes of a cluster, or on none"

// errPeerHasCertificates and errPeerHasNone are the two sides of one mistake.
var (
	errPeerHasCertificates = &refusedError{refusal: refusedProofKind,
		text: "the peer proves itself by certificates, this node by the gossip key: " + setAlike}
	errPeerHasNone = &refusedError{refusal: refusedProofKind,
		text: "the peer proves itself by the gossip key, this node by certificates: " + setAlike}
)

// explainPlain tells a peer that does not speak TLS.
func explainPlain(err error) error {
	var record tls.RecordHeaderError
	switch {
	case !errors.As(err, &record):
		return err
	case string(record.RecordHeader[:len(magic)]) == magic:
		return &refusedError{refusal: refusedVersion,
			text: "the peer runs an older release, which does not encrypt: " +
				"stop all nodes of the cluster and start them with this release"}
	}
	return &refusedError{refusal: refusedProofKind,
		text: "the peer does not speak TLS: check that the address is a peer port"}
}
