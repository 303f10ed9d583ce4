package tlslimit

import (
	"crypto"
	"crypto/tls"
	"errors"
	"io"
)

// KeyExchanges returns a value for tls.Config.CurvePreferences: the defaults of Go 1.27 without P-521, which costs the
// server several times as much as any other. Every TLS 1.3 client supports P-256 (RFC 8446, section 9.1).
func KeyExchanges() []tls.CurveID {
	return []tls.CurveID{
		tls.X25519MLKEM768, tls.SecP256r1MLKEM768, tls.SecP384r1MLKEM1024, tls.X25519, tls.CurveP256, tls.CurveP384,
	}
}

// maxServerNameBytes is the length of the longest DNS name (RFC 1035, section 2.3.4).
const maxServerNameBytes = 255

// ErrServerNameTooLong fails the handshake of a client whose server name cannot be a DNS name.
var ErrServerNameTooLong = errors.New("the client sent a TLS server name of more than 255 bytes")

// LimitServerName is a value for tls.Config.GetConfigForClient that keeps the configuration. crypto/tls accepts a name
// of any length, and holds it until the connection closes.
func LimitServerName(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if len(hello.ServerName) > maxServerNameBytes {
		return nil, ErrServerNameTooLong
	}
	return nil, nil
}

// LimitSigning returns the certificate for one handshake, as a result of tls.Config.GetCertificate. If the connection
// is from Server, the key signs only while it holds a slot. A turn would not do: an RSA signature
// can take longer than a goroutine's time slice.
func LimitSigning(certificate *tls.Certificate, hello *tls.ClientHelloInfo) *tls.Certificate {
	c, isLimited := hello.Conn.(*conn)
	key, canSign := certificate.PrivateKey.(crypto.Signer)
	if !isLimited || !canSign {
		return certificate
	}
	limited := *certificate
	limited.PrivateKey = scheduledSigner{key, c.scheduler}
	return &limited
}

// scheduledSigner is a key that signs in a slot of its scheduler.
type scheduledSigner struct {
	crypto.Signer
	scheduler Scheduler
}

// Sign implements crypto.Signer.
func (s scheduledSigner) Sign(random io.Reader, digest []byte, options crypto.SignerOpts) ([]byte, error) {
	release, err := s.scheduler.AcquireSigningSlot()
	if err != nil {
		return nil, err
	}
	defer release()
	return s.Signer.Sign(random, digest, options)
}
