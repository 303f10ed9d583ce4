package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

const (
	certMode fs.FileMode = 0o644 // clients must read the CA certificate
	keyMode  fs.FileMode = 0o600

	certBlock = "CERTIFICATE"
	keyBlock  = "PRIVATE KEY"
)

// keyPair is a certificate and its key. Either may be missing.
type keyPair struct {
	certFile, keyFile string
	cert              *x509.Certificate
	key               *ecdsa.PrivateKey
}

func (p *keyPair) toIssuedCertificate(o IssuanceStatus) IssuedCertificate {
	return IssuedCertificate{
		Outcome: o, CertFile: p.certFile, KeyFile: p.keyFile, Names: subjectAltNames(p.cert), NotAfter: p.cert.NotAfter,
	}
}

// readKeyPair loads the certificate and key with the given base name. A certificate without a key is an error. A key
// without a certificate is left by an interrupted command.
func (s Store) readKeyPair(name string) (*keyPair, error) {
	p := &keyPair{certFile: s.path(name, ".pem"), keyFile: s.path(name, ".key")}
	key, err := readPEMBlock(p.keyFile, keyBlock)
	if err != nil {
		return nil, err
	}
	cert, err := readPEMBlock(p.certFile, certBlock)
	if err != nil {
		return nil, err
	}
	if key != nil {
		parsed, err := x509.ParsePKCS8PrivateKey(key)
		ecKey, ok := parsed.(*ecdsa.PrivateKey)
		if err != nil || !ok {
			return nil, fmt.Errorf("%s does not contain a key created by this command: move it away first", p.keyFile)
		}
		p.key = ecKey
	}
	if cert == nil {
		return p, nil
	}
	if p.cert, err = x509.ParseCertificate(cert); err != nil {
		return nil, fmt.Errorf("read %s: %w", p.certFile, err)
	}
	if p.key == nil {
		return nil, fmt.Errorf("%s exists but its key %s is missing: restore the key, or move the certificate away",
			p.certFile, p.keyFile)
	}
	if !p.key.PublicKey.Equal(p.cert.PublicKey) {
		return nil, fmt.Errorf("%s is not the key of %s: move both away", p.keyFile, p.certFile)
	}
	return p, nil
}

// readPEMBlock returns the content of a file's first PEM block, or nil if the file does not exist.
func readPEMBlock(file, kind string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil || block.Type != kind {
		return nil, fmt.Errorf("%s contains no PEM block %q: move it away first", file, kind)
	}
	return block.Bytes, nil
}

// signCertificate signs a certificate for p's key, generating the key if needed. With a nil signer it is self-signed.
func (s Store) signCertificate(p, signer *keyPair, template *x509.Certificate) (IssuedCertificate, error) {
	outcome := Created
	if p.cert != nil {
		outcome = Renewed
	}
	if p.key == nil {
		if err := p.generateKey(); err != nil {
			return IssuedCertificate{}, err
		}
	}
	template.NotBefore = s.now().Add(-clockSkew)
	parent := template
	if signer == nil {
		signer = p
	} else {
		parent = signer.cert
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, p.key.Public(), signer.key)
	if err != nil {
		return IssuedCertificate{}, fmt.Errorf("sign the certificate: %w", err)
	}
	if p.cert, err = x509.ParseCertificate(der); err != nil {
		return IssuedCertificate{}, fmt.Errorf("read the new certificate: %w", err)
	}
	if err := writeAtomically(p.certFile, pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: der})); err != nil {
		return IssuedCertificate{}, fmt.Errorf("write %s: %w", p.certFile, err)
	}
	return p.toIssuedCertificate(outcome), nil
}

// generateKey generates a key and writes it to a new file. All browsers and libraries support P-256.
func (p *keyPair) generateKey() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return fmt.Errorf("generate key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("encode the key: %w", err)
	}
	file, err := os.OpenFile(p.keyFile, os.O_CREATE|os.O_EXCL|os.O_WRONLY, keyMode) // never overwrite a key
	if err != nil {
		return err
	}
	if err := writeAndClose(file, pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: der})); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", p.keyFile, err), os.Remove(p.keyFile))
	}
	p.key = key
	return nil
}

// writeAtomically replaces a certificate file, so that readers never see partial content.
func writeAtomically(name string, text []byte) error {
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*")
	if err != nil {
		return err
	}
	err = errors.Join(file.Chmod(certMode), writeAndClose(file, text))
	if err == nil {
		err = os.Rename(file.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return nil
}

// writeAndClose writes text, syncs and closes the file.
func writeAndClose(file *os.File, text []byte) error {
	_, err := file.Write(text)
	return errors.Join(err, file.Sync(), file.Close())
}
