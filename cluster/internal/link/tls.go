package link

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"

	"github.com/hydrastore/hydrastore/internal/tlslimit"
	"github.com/hydrastore/hydrastore/internal/tlsreload"
)

// sanPrefix followed by the cluster name is the SAN that every node's certificate must have.
const sanPrefix = "node."

// certFileTLSProvider holds the operator's certificates and reloads them when a file changes.
type certFileTLSProvider struct {
	files  TLSFiles
	san    string
	config *tlsreload.Reloader[*tls.Config] // serves both sides
}

// loadCertFileTLSProvider reads the files for the first time.
func loadCertFileTLSProvider(files TLSFiles, clusterName string, logger *slog.Logger) (*certFileTLSProvider, error) {
	c := &certFileTLSProvider{files: files, san: sanPrefix + clusterName}
	var err error
	c.config, err = tlsreload.New([]string{files.CA, files.Cert, files.Key}, c.load, logger)
	return c, err
}

func (c *certFileTLSProvider) tlsConfig() *tls.Config { return c.config.Current() }

// load builds the client and server TLS configuration from the files.
func (c *certFileTLSProvider) load() (*tls.Config, error) {
	pem, err := os.ReadFile(c.files.CA)
	if err != nil {
		return nil, fmt.Errorf("read peer CA: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("read peer CA %s: no certificate in it", c.files.CA)
	}
	cert, err := tls.LoadX509KeyPair(c.files.Cert, c.files.Key)
	if err != nil {
		return nil, fmt.Errorf("read peer certificate %s and key %s: %w", c.files.Cert, c.files.Key, err)
	}
	if err := cert.Leaf.VerifyHostname(c.san); err != nil {
		return nil, fmt.Errorf("peer certificate %s must name %s: %w", c.files.Cert, c.san, err)
	}
	return &tls.Config{
		MinVersion:       tls.VersionTLS13,
		CurvePreferences: tlslimit.KeyExchanges(),
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return tlslimit.LimitSigning(&cert, hello), nil
		},
		GetClientCertificate:        func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
		RootCAs:                     pool,
		ClientAuth:                  tls.RequireAnyClientCert,
		ServerName:                  c.san,
		VerifyConnection:            func(s tls.ConnectionState) error { return c.verifyConnection(s, pool) },
		SessionTicketsDisabled:      true, // a resumed session would outlive a change of the CA
		DynamicRecordSizingDisabled: true, // small records cost a system call each
	}, nil
}

// verifyConnection checks the peer's certificate and the cluster name in it, on both sides. crypto/tls has verified the
// chain of an acceptor, but not that of a dialer.
func (c *certFileTLSProvider) verifyConnection(s tls.ConnectionState, roots *x509.CertPool) error {
	if len(s.PeerCertificates) == 0 {
		return errors.New("the peer presented no certificate")
	}
	if len(s.VerifiedChains) == 0 {
		if err := verifyDialerChain(s.PeerCertificates, roots); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
		}
	}
	return s.PeerCertificates[0].VerifyHostname(c.san)
}

// maxChainLength allows a node's certificate, two intermediates, the root and one cross-signed certificate.
const maxChainLength = 5

// verifyDialerChain verifies a chain from its end, so that it checks signatures only with keys that roots has
// certified. crypto/tls would start at the leaf, and compute with keys that any client can choose. Each certificate
// must precede its issuer. Those that lead to no root are ignored.
func verifyDialerChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	if len(chain) > maxChainLength {
		return fmt.Errorf("the chain has %d certificates, at most %d are allowed", len(chain), maxChainLength)
	}
	options := x509.VerifyOptions{
		Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	for _, intermediate := range slices.Backward(chain[1:]) {
		if _, err := intermediate.Verify(options); err == nil {
			options.Intermediates.AddCert(intermediate)
		}
	}
	options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	_, err := chain[0].Verify(options)
	return err
}

// alertOp is the net.OpError.Op that crypto/tls uses for an alert from the peer.
const alertOp = "remote error"

// verifyPeer does nothing, because TLS has already verified the chain and the SAN.
func (c *certFileTLSProvider) verifyPeer(tls.ConnectionState) error { return nil }

func (c *certFileTLSProvider) explainError(err error) error {
	var (
		remote *net.OpError
		cert   *tls.CertificateVerificationError
		name   x509.HostnameError
	)
	switch {
	case errors.As(err, &cert) && isSelfSigned(cert.UnverifiedCertificates):
		return errPeerHasNoCertificates
	case errors.As(err, &cert), errors.As(err, &name), errors.As(err, &remote) && remote.Op == alertOp:
		return &handshakeRejectedError{reason: rejectProof,
			text: fmt.Sprintf("both nodes need a certificate that names %s, signed by the CA in %s: %v", c.san, c.files.CA, err)}
	}
	return explainNonTLSError(err)
}
