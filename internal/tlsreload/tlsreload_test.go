package tlsreload_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/tlsreload"
)

// files are those of a server, and what the server says about them.
type files struct {
	t         *testing.T
	cert, key string
	age       time.Duration
	log       bytes.Buffer
}

// write puts a file in place with a time of its own: a coarse clock must not hide a change.
func (f *files) write(name string, text []byte) {
	f.t.Helper()
	f.age += time.Minute
	stamp := time.Now().Add(f.age)
	if err := os.WriteFile(name, text, 0o600); err != nil {
		f.t.Fatal(err)
	}
	if err := os.Chtimes(name, stamp, stamp); err != nil {
		f.t.Fatal(err)
	}
}

// shown is whom the certificate names that a new connection gets.
func (f *files) shown(config *tls.Config) string {
	f.t.Helper()
	certificate, err := config.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil {
		f.t.Fatal(err)
	}
	return certificate.Leaf.Subject.CommonName
}

func TestRenewedFilesAreReadAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := &files{t: t, cert: filepath.Join(dir, "node.pem"), key: filepath.Join(dir, "node.key")}
	cert, key := certificate(t, "first")
	f.write(f.cert, cert)
	f.write(f.key, key)
	config, err := tlsreload.ServerConfig(f.cert, f.key, slog.New(slog.NewTextHandler(&f.log, nil)), "h2")
	if err != nil {
		t.Fatal(err)
	}
	if got := f.shown(config); got != "first" {
		t.Errorf("at first it shows %q", got)
	}
	cert, key = certificate(t, "second")
	f.write(f.cert, cert)
	if got := f.shown(config); got != "first" || !strings.Contains(f.log.String(), "stays in use") {
		t.Errorf("with half of the new pair it shows %q and says:\n%s", got, f.log.String())
	}
	f.write(f.key, key)
	if got := f.shown(config); got != "second" {
		t.Errorf("with both new files it shows %q", got)
	}
	if err := os.Remove(f.cert); err != nil {
		t.Fatal(err)
	}
	if got := f.shown(config); got != "second" {
		t.Errorf("without a file it shows %q", got)
	}
}

// TestFilesThatBecomeReadable are used, although neither their sizes nor their times change any more: a renewal may
// copy a key first, and give it to the server's user after that.
func TestFilesThatBecomeReadable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		f := &files{t: t, cert: filepath.Join(dir, "node.pem"), key: filepath.Join(dir, "node.key")}
		cert, key := certificate(t, "first")
		f.write(f.cert, cert)
		f.write(f.key, key)
		config, err := tlsreload.ServerConfig(f.cert, f.key, slog.New(slog.NewTextHandler(&f.log, nil)), "h2")
		if err != nil {
			t.Fatal(err)
		}
		cert, key = certificate(t, "second")
		f.write(f.cert, cert)
		f.write(f.key, make([]byte, len(key))) // as good as one that the server must not read
		if got := f.shown(config); got != "first" {
			t.Errorf("without a key it shows %q", got)
		}
		f.age -= time.Minute // the same time as before
		f.write(f.key, key)
		time.Sleep(time.Minute)
		if got := f.shown(config); got != "second" {
			t.Errorf("once the key can be read it shows %q", got)
		}
		if said := strings.Count(f.log.String(), "stays in use"); said != 1 {
			t.Errorf("the log names the problem %d times, want once", said)
		}
	})
}

func TestLoadNamesTheFiles(t *testing.T) {
	t.Parallel()
	_, err := tlsreload.ServerConfig("/none.pem", "/none.key", slog.New(slog.DiscardHandler))
	if err == nil || !strings.Contains(err.Error(), "/none.pem") {
		t.Errorf("got %v", err)
	}
}

func certificate(t *testing.T, name string) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
}
