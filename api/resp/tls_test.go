package resp_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/api/resp"
)

// certificate writes a new one for 127.0.0.1.
func certificate(t *testing.T) (certFile, keyFile string, pool *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	certFile, keyFile = filepath.Join(folder, "cert.pem"), filepath.Join(folder, "key.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})
	if err := os.WriteFile(certFile, text, 0o600); err != nil {
		t.Fatal(err)
	}
	keyText := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	if err := os.WriteFile(keyFile, keyText, 0o600); err != nil {
		t.Fatal(err)
	}
	pool = x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return certFile, keyFile, pool
}

func TestTLS_IsRequired(t *testing.T) {
	t.Parallel()
	certFile, keyFile, pool := certificate(t)
	h := start(t, func(c *resp.Config) { c.TLSCertFile, c.TLSKeyFile = certFile, keyFile })
	c := goredis.NewClient(&goredis.Options{
		Addr: h.address, Username: "shop", Password: h.secret.Reveal(), TLSConfig: &tls.Config{RootCAs: pool},
	})
	defer c.Close()
	if err := c.Set(t.Context(), "k", "v", 0).Err(); err != nil {
		t.Error(err)
	}
	if err := c.Do(t.Context(), "BLPOP", "q", "0.01").Err(); err != goredis.Nil { // interrupts a TLS read
		t.Errorf("BLPOP: got %v", err)
	}
	if got := h.dial().line("PING"); got[0] != '(' {
		t.Errorf("without TLS: got %s, want a closed connection", got)
	}
}

func TestConfig_IsValidated(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*resp.Config){
		"no connections":    func(c *resp.Config) { c.MaxConnections = 0 },
		"half of TLS":       func(c *resp.Config) { c.TLSCertFile = "x" },
		"no such files":     func(c *resp.Config) { c.TLSCertFile, c.TLSKeyFile = "x", "x" },
		"less held than 1":  func(c *resp.Config) { c.MaxHeldBytes = 1 << 20 },
		"no time to log in": func(c *resp.Config) { c.LoginTimeout = 0 },
	} {
		config := resp.DefaultConfig()
		change(&config)
		if _, err := resp.New(config, nil); err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}
