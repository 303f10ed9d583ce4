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

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/tlslimit"
)

// tlsProvider provides this node's TLS configuration and its checks of a peer.
type tlsProvider interface {
	// tlsConfig returns the configuration for one handshake, as client or server.
	tlsConfig() *tls.Config
	// verifyPeer checks a peer after the TLS handshake.
	verifyPeer(tls.ConnectionState) error
	// explainError converts a misconfiguration error to a rejection and returns connection errors unchanged. A dialer sees
	// the acceptor's TLS alert only on its first read after the TLS handshake.
	explainError(error) error
}

// openTLSProvider loads the operator's certificates, or generates a self-signed one.
func openTLSProvider(cfg Config) (tlsProvider, error) {
	if cfg.TLS != nil {
		return loadCertFileTLSProvider(*cfg.TLS, cfg.ClusterName, cfg.Logger)
	}
	return newSelfSignedTLS()
}

// tlsHandshake runs the TLS handshake of either side, and verifies the peer.
func (l *Link) tlsHandshake(ctx context.Context, conn *tls.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.HandshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		return l.certs.explainError(err)
	}
	return l.certs.verifyPeer(conn.ConnectionState())
}

// signingScheduler is the tlslimit.Scheduler of an accepted connection. It gives input no turns: each read already
// takes one until the peer has authenticated, and Raft's messages must take none.
type signingScheduler struct{ *connlimit.Conn }

// AwaitInputTurn implements tlslimit.Scheduler.
func (signingScheduler) AwaitInputTurn() error { return nil }

// selfSignedName marks the certificate of a node that authenticates with the gossip key. It is not trusted; it only
// lets a node with operator certificates report the mismatch.
const selfSignedName = "hydrastore peer by gossip key"

// selfSignedTLS is TLS without a CA, for encryption only. The inner handshake authenticates the peer with the gossip
// key.
type selfSignedTLS struct{ config *tls.Config }

// newSelfSignedTLS generates a key and a certificate for the lifetime of the Link.
func newSelfSignedTLS() (*selfSignedTLS, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate a TLS key: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: selfSignedName},
		NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // never checked
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("generate a TLS certificate: %w", err)
	}
	cert := tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	return &selfSignedTLS{&tls.Config{
		MinVersion:       tls.VersionTLS13,
		CurvePreferences: tlslimit.KeyExchanges(),
		Certificates:     []tls.Certificate{cert},
		// Only a peer with CA-signed certificates requests a client certificate. Receiving this self-signed one lets it
		// report that the two nodes' TLS settings differ.
		GetClientCertificate:        func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
		InsecureSkipVerify:          true, // the inner handshake authenticates the peer, see handshake.go
		SessionTicketsDisabled:      true, // connections are long-lived
		DynamicRecordSizingDisabled: true, // small records cost a system call each
	}}, nil
}

func (s *selfSignedTLS) tlsConfig() *tls.Config { return s.config }

// verifyPeer rejects an acceptor with CA-signed certificates, which would reject this node anyway.
func (s *selfSignedTLS) verifyPeer(state tls.ConnectionState) error {
	if certs := state.PeerCertificates; len(certs) > 0 && !isSelfSigned(certs) {
		return errPeerHasCertificates
	}
	return nil
}

func (s *selfSignedTLS) explainError(err error) error {
	var remote *net.OpError
	if errors.As(err, &remote) && remote.Op == alertOp {
		return errPeerHasCertificates
	}
	return explainNonTLSError(err)
}

func isSelfSigned(certs []*x509.Certificate) bool {
	return len(certs) > 0 && certs[0].Subject.CommonName == selfSignedName
}

// tlsMismatchHint is the advice in the error message when only one of two nodes has certificates configured.
const tlsMismatchHint = "set peer.tls on all nodes of a cluster, or on none"

// errPeerHasCertificates and errPeerHasNoCertificates report the same misconfiguration from either side.
var (
	errPeerHasCertificates = &handshakeRejectedError{reason: rejectAuthMethod,
		text: "the peer authenticates with certificates, this node with the gossip key: " + tlsMismatchHint}
	errPeerHasNoCertificates = &handshakeRejectedError{reason: rejectAuthMethod,
		text: "the peer authenticates with the gossip key, this node with certificates: " + tlsMismatchHint}
)

// explainNonTLSError converts the error caused by a non-TLS peer to a rejection.
func explainNonTLSError(err error) error {
	var record tls.RecordHeaderError
	switch {
	case !errors.As(err, &record):
		return err
	case string(record.RecordHeader[:len(magic)]) == magic:
		return &handshakeRejectedError{reason: rejectVersion,
			text: "the peer runs an older release, which does not encrypt: " +
				"stop all nodes of the cluster and start them with this release"}
	}
	return &handshakeRejectedError{reason: rejectAuthMethod,
		text: "the peer does not use TLS: check that the address is a peer port"}
}
