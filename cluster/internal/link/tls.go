package link

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"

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
		MinVersion:                  tls.VersionTLS13,
		CurvePreferences:            tlslimit.KeyExchanges(),
		Certificates:                []tls.Certificate{cert},
		RootCAs:                     pool,
		ClientCAs:                   pool,
		ClientAuth:                  tls.RequireAndVerifyClientCert,
		ServerName:                  c.san,
		VerifyConnection:            c.verifySAN,
		SessionTicketsDisabled:      true, // a resumed session would outlive a change of the CA
		DynamicRecordSizingDisabled: true, // small records cost a system call each
	}, nil
}

// verifySAN checks the cluster name in the peer's certificate, on both sides. The chain is already verified.
func (c *certFileTLSProvider) verifySAN(s tls.ConnectionState) error {
	if len(s.PeerCertificates) == 0 {
		return errors.New("the peer presented no certificate")
	}
	return s.PeerCertificates[0].VerifyHostname(c.san)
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
