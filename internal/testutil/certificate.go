package testutil

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// CA is a certificate authority with a new key.
type CA struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// CertFiles are the paths of three PEM files: a CA's certificate, a certificate that it issued, and the latter's key.
type CertFiles struct{ CA, Cert, Key string }

// NewCA returns a CA that is valid for a year.
func NewCA() *CA {
	return sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "test CA"}, NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil)
}

// NewIntermediate returns a CA whose certificate this CA has issued.
func (ca *CA) NewIntermediate(name string) *CA {
	return sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: ca.cert.NotAfter,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, ca)
}

// Pool returns a pool that trusts only this CA.
func (ca *CA) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(ca.cert)
	return pool
}

// PEM returns the CA's certificate.
func (ca *CA) PEM() []byte { return encodePEM("CERTIFICATE", ca.cert.Raw) }

// Issue writes ca.pem, server.pem and server.key to dir. The certificate is valid for clients and servers with the
// given name, which is an IP address or a DNS name.
func (ca *CA) Issue(dir, name string, notAfter time.Time) (CertFiles, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: notAfter, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	if ip := net.ParseIP(name); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{name}
	}
	leaf := sign(template, ca)
	files := CertFiles{filepath.Join(dir, "ca.pem"), filepath.Join(dir, "server.pem"), filepath.Join(dir, "server.key")}
	return files, errors.Join(
		os.MkdirAll(dir, 0o700),
		os.WriteFile(files.CA, ca.PEM(), 0o600),
		os.WriteFile(files.Cert, leaf.PEM(), 0o600),
		os.WriteFile(files.Key, encodePEM("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(leaf.key))), 0o600),
	)
}

// LoopbackCert issues a certificate for 127.0.0.1 from a new CA, and returns its files and a pool that trusts it.
func LoopbackCert(t testing.TB) (certFile, keyFile string, pool *x509.CertPool) {
	t.Helper()
	ca := NewCA()
	files, err := ca.Issue(t.TempDir(), "127.0.0.1", time.Now().Add(24*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	return files.Cert, files.Key, ca.Pool()
}

// sign generates a key and its certificate, which is self-signed if issuer is nil.
func sign(template *x509.Certificate, issuer *CA) *CA {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	if issuer == nil {
		issuer = &CA{template, key}
	}
	template.NotBefore = time.Now().Add(-time.Hour)
	der := must(x509.CreateCertificate(rand.Reader, template, issuer.cert, key.Public(), issuer.key))
	return &CA{must(x509.ParseCertificate(der)), key}
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// must unwraps the result of an operation that fails only if the random source does.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
