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

// files holds a server's certificate files and its log.
type files struct {
	t         *testing.T
	cert, key string
	age       time.Duration
	log       bytes.Buffer
}

// write writes a file with a distinct modification time, so that a coarse clock cannot hide the change.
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

// commonName returns the subject of the certificate that a new connection gets.
func (f *files) commonName(config *tls.Config) string {
	f.t.Helper()
	certificate, err := config.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil {
		f.t.Fatal(err)
	}
	return certificate.Leaf.Subject.CommonName
}

func TestServerConfig_ReloadsRenewedFiles(t *testing.T) {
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
	if got := f.commonName(config); got != "first" {
		t.Errorf("at first got %q", got)
	}
	cert, key = certificate(t, "second")
	f.write(f.cert, cert)
	if got := f.commonName(config); got != "first" || !strings.Contains(f.log.String(), "stays in use") {
		t.Errorf("with half of the new pair got %q and the log:\n%s", got, f.log.String())
	}
	f.write(f.key, key)
	if got := f.commonName(config); got != "second" {
		t.Errorf("with both new files got %q", got)
	}
	if err := os.Remove(f.cert); err != nil {
		t.Fatal(err)
	}
	if got := f.commonName(config); got != "second" {
		t.Errorf("without a file got %q", got)
	}
}

// Files that become readable are loaded although their sizes and times are unchanged: a renewal may copy a key first,
// and change its owner afterwards.
func TestServerConfig_RetriesUnreadableFiles(t *testing.T) {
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
		f.write(f.key, make([]byte, len(key))) // simulates an unreadable key
		if got := f.commonName(config); got != "first" {
			t.Errorf("without a key got %q", got)
		}
		f.age -= time.Minute // the same time as before
		f.write(f.key, key)
		time.Sleep(time.Minute)
		if got := f.commonName(config); got != "second" {
			t.Errorf("once the key can be read got %q", got)
		}
		if count := strings.Count(f.log.String(), "stays in use"); count != 1 {
			t.Errorf("the log names the problem %d times, want once", count)
		}
	})
}

func TestReloader_KeepsValueWhileVolumeHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &files{t: t, cert: filepath.Join(t.TempDir(), "node.pem")}
		loads := 0
		r, err := tlsreload.New([]string{f.cert}, func() (int, error) {
			time.Sleep(time.Minute)
			loads++
			return loads, nil
		}, slog.New(slog.NewTextHandler(&f.log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		f.write(f.cert, []byte("renewed"))
		began := time.Now()
		for range 3 {
			if got, took := r.Current(), time.Since(began); got != 1 || took != time.Second {
				t.Errorf("got load %d after %v, want the first after 1s", got, took)
			}
		}
		time.Sleep(time.Minute)
		if got := r.Current(); got != 2 {
			t.Errorf("after the hang, got load %d, want the second", got)
		}
		if count := strings.Count(f.log.String(), "takes too long"); count != 1 {
			t.Errorf("the log names the problem %d times, want once", count)
		}
	})
}

func TestServerConfig_ErrorNamesFiles(t *testing.T) {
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
